import { readFile } from 'node:fs/promises';
import { decodeUtf8, TextEncodingError } from '../../base/files/text_file.ts';
import { UsageError } from '../errors.ts';

/**
 * Reads a config file. TOML is always UTF-8. Text in another encoding is refused, because its umlauts would silently
 * become other characters, in the name of a directory for example.
 * @throws UsageError that names the file, and the first line that isn't UTF-8
 */
export async function readConfigText(file: string): Promise<string> {
  const bytes = await readBytes(file);
  try {
    return decodeUtf8(bytes, file);
  } catch (error) {
    if (!(error instanceof TextEncodingError)) throw error;
    throw new UsageError(`${file}:${error.line}: not UTF-8; save the file as UTF-8`);
  }
}

async function readBytes(file: string): Promise<Buffer> {
  try {
    return await readFile(file);
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code ?? String(error);
    throw new UsageError(`${file}: the config file can't be read (${code}); give one with -config FILE`, {
      cause: error,
    });
  }
}
