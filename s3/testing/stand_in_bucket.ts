import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import type { RemoteBucket } from '../../backend/remotes/remote.ts';
import type { HttpAnswer, HttpRequest } from '../../base/http/http_sender.ts';
import { BucketClient } from '../client/bucket_client.ts';
import { S3RemoteBucket } from '../client/remote_bucket.ts';
import { alice, region } from './harness.ts';
import { StandIn, type StandInKind } from './stand_in/stand_in.ts';

/** Returns the real client for an empty bucket of a new stand-in, whose clock gains a second with each write. */
export async function standInBucket(kind: StandInKind): Promise<RemoteBucket> {
  let nowMs = Date.UTC(2025, 0, 1);
  const standIn = new StandIn({ kind, clock: () => nowMs, randomBytes });
  async function sender({ method, path, headers, body = Buffer.alloc(0) }: HttpRequest): Promise<HttpAnswer> {
    if (method === 'PUT') nowMs += 1000;
    const bytes = body instanceof Uint8Array ? Buffer.from(body) : await buffer(body);
    const answer = standIn.answer({ method, target: path, headers, body: bytes });
    return Object.assign(Readable.from([answer.body]), {
      statusCode: answer.status,
      headers: answer.headers,
    });
  }
  const { accessKeyId, secretAccessKey } = alice;
  const access = { urls: ['https://s3.test'], ca: undefined, region, accessKeyId, secretAccessKey, sender };
  const bucket = new S3RemoteBucket(new BucketClient(access, 'photos'), { remote: kind });
  await bucket.send({ method: 'PUT' });
  return bucket;
}

export async function setVersioning(bucket: RemoteBucket, status: 'Enabled' | 'Suspended'): Promise<void> {
  const body = Buffer.from(`<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`);
  await bucket.send({ method: 'PUT', query: { versioning: '' }, body });
}

/** Returns the ID of the new version. */
export async function putText(bucket: RemoteBucket, key: string, content: string): Promise<string> {
  const { headers } = await bucket.send({ method: 'PUT', key, body: Buffer.from(content) });
  return headers['x-amz-version-id'] ?? 'null';
}
