/**
 * Writes and reads large and small objects at once, and compares them. The store is that of the `AWS_` variables, and the
 * argument is its memory limit in MiB.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import type { Readable } from 'node:stream';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';

const limitMib = Number(process.argv[2]);
/** Together, the large objects are larger than the limit. */
const kinds = [
  { name: 'large', clients: 12, objects: 1, bytes: Math.ceil(limitMib / 12) << 20 },
  { name: 'small', clients: 24, objects: 20, bytes: 20_000 },
];
const noise = randomBytes(Math.ceil(limitMib / 12 + 1) << 20);
const s3 = new S3Client({
  forcePathStyle: true,
  maxAttempts: 1,
  requestChecksumCalculation: 'WHEN_REQUIRED',
  responseChecksumValidation: 'WHEN_REQUIRED',
});
let written = 0;

/** Below the 512 MiB that the manual asks for, the store may refuse transfers for which it has no room. */
async function admitted<T>(send: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await send();
    } catch (error) {
      if (limitMib >= 512 || (error as Error).name !== 'SlowDown') throw error;
    }
  }
}

async function roundTrip(key: string, bytes: number): Promise<void> {
  written += 1;
  const content = noise.subarray(written, written + bytes);
  await admitted(() => s3.send(new PutObjectCommand({ Bucket: 'load', Key: key, Body: content })));
  const { Body } = await admitted(() => s3.send(new GetObjectCommand({ Bucket: 'load', Key: key })));
  let at = 0;
  for await (const chunk of Body as Readable as AsyncIterable<Buffer>) {
    assert(chunk.equals(content.subarray(at, at + chunk.length)), `${key} differs after byte ${at}`);
    at += chunk.length;
  }
  assert.equal(at, bytes);
}

await s3.send(new CreateBucketCommand({ Bucket: 'load' }));
await Promise.all(
  kinds.flatMap(({ name, clients, objects, bytes }) =>
    Array.from({ length: clients }, async (_, client) => {
      for (let object = 0; object < objects; object += 1)
        await roundTrip(`${name}/${client}/${object}`, bytes);
    }),
  ),
);
process.stdout.write(`${written} objects\n`);
