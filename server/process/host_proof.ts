/**
 * A key alone must not be enough for some requests. Their command leaves a file in `base_path` whose name stands for the
 * request, which proves that somebody on this host wants it.
 */
import type { Stats } from 'node:fs';
import { lstat, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { unlessMissing } from '../../base/system_errors.ts';
import type { Config } from '../config/config.ts';

type Host = Pick<Config, 'base_path'>;

/** Leaves the file, and returns the function that removes it. */
export async function leaveProof({ base_path: folder }: Host, name: string): Promise<() => Promise<void>> {
  const file = join(folder, name);
  const withdraw = (): Promise<void> => rm(file, { force: true });
  // The command may run as root, so it must not write through a link that it finds there.
  await withdraw();
  await writeFile(file, '', { flag: 'wx' });
  return withdraw;
}

export async function findProof({ base_path: folder }: Host, name: string): Promise<Stats | undefined> {
  const found = await unlessMissing(lstat(join(folder, name)));
  // An administrator can have folders made, such as that for backups.
  return found?.isFile() === true ? found : undefined;
}

/** Names the proof that a person has seen this time and found it right. */
export function clockProof(timeMs: number): string {
  return `clock-offer-${timeMs}`;
}
