import { join } from 'node:path';
import { restic } from '../../e2e/clients/restic.ts';
import { run } from '../network/ip.ts';
import { changeFiles } from './files.ts';
import type { Program, Workplace } from './program.ts';

/** Backs up a folder that changes, keeps the last three snapshots, and prunes the rest. */
export async function startRestic({ store, bucket, folder, random }: Workplace): Promise<Program> {
  const [source, restored] = [join(folder, 'source'), join(folder, 'restored')];
  const repository = { bucket, cacheDirectory: join(folder, 'cache') };
  const command = (...args: string[]): Promise<string> => restic(store.endpoint, repository, ...args);
  let begun = -1;
  await command('init');
  return {
    paceMs: 20_000,
    async step(step) {
      // A restic that has lost the store leaves its lock there.
      if (step === begun) await command('unlock');
      begun = step;
      await changeFiles(source, { step, random });
      await command('backup', source);
      await command('forget', '--keep-last', '3', '--prune');
    },
    async check() {
      await command('--no-cache', 'check', '--read-data');
      await command('--no-cache', 'restore', 'latest', '--target', restored);
      await run('sh', ['-c', 'diff --recursive --brief "$0" "$1" >&2', source, join(restored, source)]);
      const snapshots = JSON.parse(await command('snapshots', '--json')) as unknown[];
      return `${snapshots.length} snapshots pass check --read-data, and the last restores`;
    },
  };
}
