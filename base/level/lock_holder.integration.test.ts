import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { LevelStore } from './level_store.ts';
import { DirectoryLockedError, lockHolder } from './lock_holder.ts';
import { Log } from '../../wal/log.ts';

const store = new URL('level_store.ts', import.meta.url).href;
const log = new URL('../../wal/log.ts', import.meta.url).href;

describe.runIf(process.platform === 'linux')('the process that holds a lock (needs Linux)', () => {
  let directory: string;
  let holder: ChildProcess | undefined;

  beforeEach(async () => {
    directory = join(await mkdtemp(join(tmpdir(), 's3d-lock-')), 'kept');
  });
  afterEach(async () => {
    if (holder?.exitCode === null && holder.signalCode === null) await kill(holder);
    await rm(join(directory, '..'), { recursive: true });
  });

  async function holdElsewhere(program: string): Promise<number | undefined> {
    const child = spawn(
      process.execPath,
      [
        '--input-type=module',
        '--eval',
        `${program}; process.stdout.write('held'); setInterval(() => {}, 1000);`,
      ],
      { stdio: ['ignore', 'pipe', 'inherit'] },
    );
    holder = child;
    await once(child.stdout, 'data');
    return child.pid;
  }

  it('is named by whoever finds a database open', async () => {
    const pid = await holdElsewhere(
      `await (await import('${store}')).LevelStore.open(${JSON.stringify(directory)})`,
    );
    const opening = LevelStore.open(directory);
    await expect(opening).rejects.toThrow(DirectoryLockedError);
    await expect(opening).rejects.toThrow(`${directory} is in use by process ${pid}`);
  });

  it('is named by whoever finds a log open, and is no reason once it has died', async () => {
    const pid = await holdElsewhere(
      `await (await import('${log}')).Log.open({ directory: ${JSON.stringify(directory)} })`,
    );
    await expect(Log.open({ directory })).rejects.toThrow(`${directory} is in use by process ${pid}`);
    if (holder !== undefined) await kill(holder);
    await (await Log.open({ directory })).close();
  });

  it('may be this one, which keeps the lock when it is asked for', async () => {
    const open = await LevelStore.open(directory);
    await expect(LevelStore.open(directory)).rejects.toThrow(`in use by process ${process.pid}`);
    expect(await lockHolder(join(directory, 'LOCK'))).toBe(process.pid);
    await open.close();
    expect(await lockHolder(join(directory, 'LOCK'))).toBeUndefined();
  });

  it('is not known for a file that is not there', async () => {
    expect(await lockHolder(join(directory, 'LOCK'))).toBeUndefined();
  });
});

async function kill(child: ChildProcess): Promise<void> {
  child.kill('SIGKILL');
  await once(child, 'exit');
}
