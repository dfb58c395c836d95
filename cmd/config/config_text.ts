import { isUtf8 } from 'node:buffer';
import { readFile } from 'node:fs/promises';
import { withoutByteOrderMark } from '../../base/files/text_file.ts';
import { UsageError } from '../errors.ts';

/**
 * Reads a config file. TOML is always UTF-8. Text in another encoding is refused, because its umlauts would silently
 * become other characters, in the name of a directory for example.
 * @throws UsageError that names the file, and the first line that isn't UTF-8
 */
export async function readConfigText(file: string): Promise<string> {
  const bytes = await readBytes(file);
  const wrongLine = lineWithOtherEncoding(bytes);
  if (wrongLine !== undefined) {
    throw new UsageError(`${file}:${wrongLine}: not UTF-8; save the file as UTF-8`);
  }
  return withoutByteOrderMark(bytes.toString('utf8'));
}

async function readBytes(file: string): Promise<Buffer> {
  try {
    return await readFile(file);
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code ?? String(error);
    throw new UsageError(`${file}: the config file can't be read (${code}); give one with -config FILE`);
  }
}

/** Returns the number of the first line that isn't UTF-8, or undefined. */
function lineWithOtherEncoding(bytes: Buffer): number | undefined {
  // UTF-16 without a byte-order mark can be valid UTF-8, but has zeros, which TOML doesn't allow.
  if (isUtf8(bytes) && !bytes.includes(0)) return undefined;
  let line = 1;
  for (let at = 0; ; line++) {
    const end = bytes.indexOf('\n', at);
    const text = bytes.subarray(at, end < 0 ? bytes.length : end);
    if (!isUtf8(text) || text.includes(0) || end < 0) return line;
    at = end + 1;
  }
}
