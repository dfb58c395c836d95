import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { DisksServer } from '../../backend/minio_disks/disks_server.ts';
import { callHost, type SendToHost } from '../../backend/minio_disks/host_calls.ts';
import { formatDisks, writeFile, writeKey } from '../../backend/minio_disks/testing/written_disks.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { ReaderThread } from './minio_reader.ts';

function open() {
  const [path = ''] = formatDisks(1);
  const server = new DisksServer([path]);
  const send: SendToHost = async (_, request) => server.answer(request);
  const name = { host: 'far', path };
  const thread = new ReaderThread({
    names: [name],
    send,
    readKey: async () => undefined,
    logger: quietLogger,
  });
  onTestFinished(() => thread.close());
  return { path, name, send, thread };
}

test("reads another host's disk on its thread, and goes on after that has ended", async () => {
  const { path, thread } = open();
  writeKey(join(path, 'old'), 'a', [{ body: 'bytes', metadata: { 'x-amz-tagging': 'k=v' } }]);
  writeKey(join(path, 'old'), 'gone', [{ id: 1, isMarker: true }]);
  const bucket = (await thread.open()).bucket('old');
  expect(await text((await bucket.get({ key: 'a' })).body)).toBe('bytes');
  await thread.close();
  expect(await bucket.getTags({ key: 'a' })).toEqual(new Map([['k', 'v']]));
  await expect(bucket.head({ key: 'gone' })).rejects.toMatchObject({
    code: 'NoSuchKey',
    headers: { 'x-amz-delete-marker': 'true' },
  });
});

test("a host gives out only MinIO's files, and changes none unless it offers that", async () => {
  const { path, name, send } = open();
  writeFile(join(path, '.s3d.sys/store.json'), 'secret');
  const extent = { offset: 0, lengthBytes: 10 };
  for (const file of ['.s3d.sys/store.json', 'old/../.s3d.sys/store.json', '/etc/hostname'])
    await expect(callHost(name, { send, name: 'read', args: [file, extent] })).rejects.toThrow(
      'no path of MinIO',
    );
  const other = { ...name, path: join(path, '.s3d.sys') };
  await expect(callHost(other, { send, name: 'stat', args: [''] })).rejects.toThrow("none of MinIO's disks");
  for (const call of ['removeSystem', 'constructor'])
    await expect(callHost(name, { send, name: call, args: [] })).rejects.toThrow('does not know the call');
});
