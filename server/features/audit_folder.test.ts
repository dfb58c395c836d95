import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { AuditFolder, auditFolderPath } from './audit_folder.ts';
import { AuditQueue } from './audit_queue.ts';

async function open(queueSize = 100) {
  const root = await mkdtemp(join(tmpdir(), 's3d-audit-'));
  onTestFinished(() => rm(root, { recursive: true }));
  const path = auditFolderPath(root, 'a');
  const answer = Promise.withResolvers<undefined>();
  const post = vi.fn((_body: string) => answer.promise);
  const shared = { queueSize, logger: { warn: vi.fn() } };
  const queue = new AuditQueue({ ...shared, name: 'a', webhook: { post }, batchSize: 1, count: vi.fn() });
  const folder = new AuditFolder({ ...shared, path, known: [path], queue });
  const deliver = async (): Promise<string[]> => {
    await folder.flush();
    answer.resolve(undefined);
    await queue.close();
    await folder.flush();
    return post.mock.calls.map(([body]) => body.trim()).sort();
  };
  return { root, path, queue, folder, deliver };
}

test('whole entries of torn files are sent, and nothing unsent is deleted', async () => {
  const { path, folder, deliver } = await open();
  await mkdir(path);
  const files = { '2:a.http.log': '[1]\n[2', 'b.http.log.snappy': 'torn', 'c.http.log': '[3]', other: '[4]' };
  for (const [name, content] of Object.entries(files)) await writeFile(join(path, name), content);
  expect(await deliver()).toEqual(['[1]', '[3]']);
  expect((await readdir(path)).sort()).toEqual([
    '2:a.http.log.damaged',
    'b.http.log.snappy.damaged',
    'other',
  ]);
  expect(folder.warnings()).toEqual([expect.stringContaining("can't be sent")]);
});

test('the files of a webhook that is gone are reported', async () => {
  const { root, folder, deliver } = await open();
  await mkdir(auditFolderPath(root, 'gone'));
  await writeFile(join(auditFolderPath(root, 'gone'), 'a.http.log'), '[1]');
  expect(await deliver()).toEqual([]);
  expect(folder.warnings()).toEqual([expect.stringContaining("can't be sent")]);
});

test('the folder holds at most queue_size entries', async () => {
  const { path, folder, queue, deliver } = await open(2);
  folder.add(['1\n', '2\n', '3\n']);
  await folder.flush();
  expect(await readdir(path)).toEqual([expect.stringMatching(/^2:/)]);
  expect(await deliver()).toEqual(['1', '2']);
  expect(queue.warnings()).toEqual([expect.stringContaining('dropped')]);
});

test('entries wait in memory while the folder takes none', async () => {
  const { path, folder, queue, deliver } = await open();
  await folder.flush();
  await rm(path, { recursive: true });
  await writeFile(path, '');
  folder.add(['1\n']);
  await folder.flush();
  expect([queue.hasUnstored, ...folder.warnings()]).toEqual([
    true,
    expect.stringContaining('only in memory'),
  ]);
  await rm(path);
  folder.add(['2\n']);
  expect(await deliver()).toEqual(['1', '2']);
  expect(folder.warnings()).toEqual([]);
});
