import { expect, onTestFinished, test } from 'vitest';
import { dialects } from '../base/dialect/dialect.ts';
import { createHarness, region, textOf } from '../s3/testing/harness.ts';
import { chooseBlockSize } from './distributed/stripes.ts';
import { openFixture } from './engine/testing/fixture.ts';
import { REPLICA_HEADER } from './replication/protocol.ts';
import { partsToSend } from './replication/upload.ts';
import { maxLargeWriteBytes } from './write_limits.ts';

const sizeBytes = 6 * 1024 ** 3 + 1;

test('a write above 5 GiB needs the dialect, unless it is a replica', async () => {
  let dialect = dialects.minio;
  const fixture = await openFixture({ region, dialect: () => dialect });
  onTestFinished(() => fixture.close());
  const { send } = createHarness({ backend: fixture.engine, dialect: () => dialect });
  await send({ method: 'PUT', target: '/big' });
  const uploadId = textOf(
    await (await send({ method: 'POST', target: '/big/k?uploads' })).text(),
    'UploadId',
  );
  const part = `/big/k?partNumber=1&uploadId=${uploadId ?? ''}`;
  // The body is missing, which shows only if its size is accepted.
  const put = async (target: string, more: Record<string, string> = {}): Promise<string | undefined> =>
    textOf(
      await (
        await send({ method: 'PUT', target, headers: { 'content-length': String(sizeBytes), ...more } })
      ).text(),
      'Code',
    );
  expect([await put('/big/k'), await put(part)]).toEqual(['IncompleteBody', 'IncompleteBody']);
  expect(await put('/big/k', { 'content-length': String(maxLargeWriteBytes + 1) })).toBe('EntityTooLarge');
  dialect = dialects.aws;
  expect([await put('/big/k'), await put(part)]).toEqual(['EntityTooLarge', 'EntityTooLarge']);
  expect(await put(part, { [REPLICA_HEADER]: 'any' })).toBe('IncompleteBody');
});

test('it is replicated in parts to other kinds of stores', () => {
  expect(partsToSend({ isS3d: true, content: { sizeBytes } })).toBeUndefined();
  const sizes = partsToSend({ isS3d: false, content: { sizeBytes } })?.map((part) => part.sizeBytes);
  expect(sizes).toEqual([...Array<number>(24).fill(256 * 1024 ** 2), 1]);
});

test('it fits into a shard whatever chunk size is configured', () => {
  expect(maxLargeWriteBytes / chooseBlockSize(1, maxLargeWriteBytes, 4096)).toBeLessThan(2 ** 20);
});
