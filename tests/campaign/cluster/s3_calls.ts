/** Requests about versions, for the cluster and the far store alike. Each throws unless it succeeds. */
import { createHash } from 'node:crypto';
import type { S3Answer, S3Caller } from '../../harness/s3_caller.ts';

export interface ListedVersion {
  readonly key: string;
  /** Path and query of the version. */
  readonly path: string;
  readonly isMarker: boolean;
  readonly mtimeMs: number;
  readonly storageClass: string;
  /** Everything in which a replica must equal its original. */
  readonly identity: string;
}

export async function succeed(caller: S3Caller, call: Parameters<S3Caller['call']>[0]): Promise<S3Answer> {
  const answer = await caller.call(call);
  // The completion of an upload can fail with status 200.
  if (answer.status < 300 && !(call.method === 'POST' && answer.body.includes('<Error>'))) return answer;
  throw new Error(`${call.method} ${call.path}: ${answer.status} ${answer.body.toString()}`);
}

export async function putSetting(caller: S3Caller, path: string, xml: string): Promise<void> {
  const headers = { 'content-md5': createHash('md5').update(xml).digest('base64') };
  await succeed(caller, { method: 'PUT', path, headers, body: Buffer.from(xml) });
}

/** Can be repeated. */
export async function makeVersionedBucket(caller: S3Caller, bucket: string): Promise<void> {
  await caller.call({ method: 'PUT', path: `/${bucket}` });
  const xml = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
  await putSetting(caller, `/${bucket}?versioning`, xml);
}

export async function listVersions(caller: S3Caller, bucket: string): Promise<ListedVersion[]> {
  const versions: ListedVersion[] = [];
  for (let marker = ''; ;) {
    const page = (
      await succeed(caller, { method: 'GET', path: `/${bucket}?versions${marker}` })
    ).body.toString();
    for (const [entry, kind] of page.matchAll(/<(Version|DeleteMarker)>.*?<\/\1>/gs)) {
      const field = (name: string): string => textOf(entry, name);
      versions.push({
        key: field('Key'),
        path: `/${bucket}/${field('Key')}?versionId=${field('VersionId')}`,
        isMarker: kind === 'DeleteMarker',
        mtimeMs: Date.parse(field('LastModified')),
        storageClass: field('StorageClass'),
        identity: ['Key', 'VersionId', 'IsLatest', 'LastModified', 'ETag', 'Size'].map(field).join(' '),
      });
    }
    if (textOf(page, 'IsTruncated') !== 'true') return versions;
    marker = `&key-marker=${encodeURIComponent(textOf(page, 'NextKeyMarker'))}&version-id-marker=${textOf(page, 'NextVersionIdMarker')}`;
  }
}

/** Returns the text of the first element with a name, or an empty one. */
export function textOf(xml: string, name: string): string {
  return new RegExp(`<${name}>([^<]*)<`).exec(xml)?.[1] ?? '';
}
