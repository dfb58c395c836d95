import { execFileSync } from 'node:child_process';
import { mkdtemp, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { writeFileDurably } from '../base/files/file_system.ts';
import { Log } from './log.ts';

const listing = (folder: string) => String(execFileSync('find', [folder, '-printf', '%P %s %T@\n']));
const record = (text: string) => [{ type: 1, key: Buffer.from(text), payload: Buffer.alloc(500) }];

it.skipIf(process.platform !== 'linux')(
  'changes no file in or beside a log that has taken its place',
  async () => {
    const root = await mkdtemp(join(tmpdir(), 's3d-covered-'));
    onTestFinished(() => rm(root, { recursive: true }));
    const [own, other, covered] = [join(root, 'own'), join(root, 'other'), join(root, 'covered')];
    const stranger = await Log.open({ directory: join(other, 'log') });
    await stranger.append(record('theirs'));
    await stranger.close();
    const before = listing(other);

    let log = await Log.open({ directory: join(own, 'log') });
    const [first] = await log.append(record('dropped'));
    await rename(own, covered);
    await rename(other, own);
    await log.roll();
    await log.append(record('kept'));
    await log.dropSegment(first!.segment);
    await writeFileDurably(log.disk.fileSystem, { directory: own, name: 'mark', bytes: Buffer.of(1) });
    await log.close();
    expect(listing(own)).toBe(before);

    log = await Log.open({ directory: join(covered, 'log') });
    const items = await Array.fromAsync(log.scan()).finally(() => log.close());
    expect(items.map((item) => item.kind === 'record' && Buffer.from(item.record.key).toString())).toEqual([
      'kept',
    ]);
  },
);
