import { ownText } from '../base/files/text_file.ts';
import { readProgramFile } from '../base/program_files.ts';
import { unlessMissing } from '../base/system_errors.ts';

/** Returns the version of this installation. */
export async function readVersion(): Promise<string> {
  // The first path is for the sources, where this file is in server/; the second for the bundle.
  for (const path of ['../package.json', '../../package.json']) {
    const bytes = await unlessMissing(readProgramFile(new URL(path, import.meta.url)));
    if (bytes !== undefined) return (JSON.parse(ownText(bytes)) as { version: string }).version;
  }
  throw new Error('package.json was not found beside the program');
}

/** Newest version of the stored format that this program reads. */
export const formatVersion = 16;
