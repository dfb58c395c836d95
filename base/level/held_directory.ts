import { stat } from 'node:fs/promises';
import threads from 'node:worker_threads';
import { PinnedFolder } from '../files/pinned_folder.ts';
import { unlessMissing } from '../system_errors.ts';

export interface HeldDirectory extends AsyncDisposable {
  /** The path to give to LevelDB. */
  readonly path: string;
  readonly explain: PinnedFolder['explain'];
}

/** Node.js has them since 24.5. */
const { locks } = threads as Partial<typeof threads>;

/**
 * Pins the directory of a database, because after a compaction LevelDB deletes all tables that it doesn't know from whatever
 * is at its path. LevelDB tells the databases of its own process only by their paths, and each pin has another. So this also
 * keeps out all other threads.
 * @throws the error that `level` has for a locked database
 */
export async function holdDirectory(directory: string): Promise<HeldDirectory> {
  await using undo = new AsyncDisposableStack();
  const pinned = locks && undo.use(await PinnedFolder.open(directory));
  const path = pinned?.pathOf(directory) ?? directory;
  const found = await unlessMissing(stat(path, { bigint: true }), 'ENOTDIR');
  if (locks !== undefined) {
    const [granted, released] = [Promise.withResolvers<boolean>(), Promise.withResolvers<undefined>()];
    const name = `s3d level ${found === undefined ? directory : `${found.dev}:${found.ino}`}`;
    const request = locks.request(name, { ifAvailable: true }, (lock) => {
      granted.resolve(lock !== null);
      return released.promise;
    });
    undo.defer(async () => {
      released.resolve(undefined);
      await request;
    });
    if (!(await granted.promise)) {
      const cause = Object.assign(new Error(`${directory} is open in this process`), {
        code: 'LEVEL_LOCKED',
      });
      throw new Error('Database failed to open', { cause });
    }
  }
  const held = undo.move();
  return {
    path,
    explain: (error) => pinned?.explain(error),
    [Symbol.asyncDispose]: () => held.disposeAsync(),
  };
}
