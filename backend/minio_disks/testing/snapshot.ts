/** Describes what a store serves, so that a running MinIO and its disks can be compared. */
import { createHash } from 'node:crypto';
import { askForChecksum } from '../../content/checksums/answered_checksum.ts';
import {
  RemoteError,
  type RemoteBucket,
  type RemoteListing,
  type RemoteRead,
  type RemoteVersion,
} from '../../remotes/remote.ts';

/** Headers that describe the connection or a prediction, and not the version. */
const ignoredHeaders =
  /^(?:accept-ranges|connection|date|vary|strict-transport-security|x-(?:content-type-options|xss-protection|ratelimit-.*|minio-.*|amz-(?:id-2|request-id|bucket-region|expiration|server-side-encryption-context)))$/;

/** Returns the entries of all pages. */
export async function listAll(
  bucket: RemoteBucket,
  { isCurrent = false, ...listing }: Partial<RemoteListing> & { readonly isCurrent?: boolean } = {},
): Promise<{ versions: RemoteVersion[]; prefixes: string[] }> {
  const all = { versions: [] as RemoteVersion[], prefixes: [] as string[] };
  for (let markers: object | undefined = {}; markers !== undefined;) {
    const request: RemoteListing = { maxKeys: 1000, ...listing, ...markers };
    const page = await (isCurrent ? bucket.listObjects(request) : bucket.listVersions(request));
    all.versions.push(...page.versions);
    all.prefixes.push(...page.prefixes);
    markers = page.next;
  }
  return all;
}

/** Returns the answer to a GET with a hash in place of its body, or the status of its failure. */
export async function answerOf(bucket: RemoteBucket, read: RemoteRead): Promise<unknown> {
  try {
    const { body, headers, ...head } = await bucket.get(read);
    const hash = createHash('md5');
    for await (const piece of body) hash.update(piece);
    const shown = Object.entries(headers).filter(([name]) => !ignoredHeaders.test(name));
    return { ...head, headers: Object.fromEntries(shown), md5: hash.digest('hex') };
  } catch (error) {
    if (error instanceof RemoteError && error.status !== undefined) return error.status;
    throw error;
  }
}

/** Returns each version with its headers, bytes, tags, parts and some ranges, by its key and ID. */
export async function snapshot(
  bucket: RemoteBucket,
  versions: readonly RemoteVersion[],
): Promise<Record<string, unknown>> {
  const all: Record<string, unknown> = {};
  for (const { key, versionId, sizeBytes, etag, deleteMarker, isLatest } of versions) {
    const reads: RemoteRead[] = [{ key, versionId, headers: askForChecksum }];
    if (isLatest && versionId !== 'null') reads.push({ key });
    if (etag.includes('-')) reads.push({ key, partNumber: 1 });
    const offsets =
      sizeBytes < 1000 ? [] : [1, Math.floor(sizeBytes * 0.45), 5 * 1024 ** 2 - 5, sizeBytes - 300];
    for (const offset of offsets.filter((one) => one < sizeBytes))
      reads.push({ key, versionId, range: { offset, lengthBytes: Math.min(70_000, sizeBytes - offset) } });
    all[`${key} ${versionId}`] = {
      answers: await Promise.all(reads.map((read) => answerOf(bucket, read))),
      tags: deleteMarker || key !== 'described' ? undefined : await bucket.getTags({ key, versionId }),
    };
  }
  return all;
}
