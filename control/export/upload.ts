import { hash } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { inParts } from '../../base/bytes/in_parts.ts';
import { headerValue } from '../../s3/request/header_text.ts';
import { element, parent, root } from '../../s3/xml/write.ts';
import type { ArchivedObject } from './archive_reader.ts';
import { contentMd5, type BucketCall, type BucketClient } from '../../s3/client/bucket_client.ts';
import { historyHeader } from '../../s3/request/history.ts';
import { lockHeaders } from './locks.ts';

const minPartBytes = 8 * 1024 * 1024;
/**
 * Number of a part that holds the version's hash from the archive, and never becomes a part of the object. By it, a resumed
 * import tells its own upload from those of other clients.
 */
const labelPart = 10_000;

interface Upload {
  readonly key: string;
  readonly uploadId: string;
}

/**
 * Reads and verifies an object's content. A large one is sent as the parts of an upload meanwhile.
 * @returns the request that makes the object visible
 */
export async function stageObject(client: BucketClient, object: ArchivedObject): Promise<BucketCall> {
  const { key, size, content } = object;
  // A single PUT with this metadata would be unpacked over other objects.
  if (size <= minPartBytes && object.headers['x-amz-meta-snowball-auto-extract'] !== 'true') {
    const body = await buffer(content);
    return { method: 'PUT', key, headers: { ...headersOf(object), ...contentMd5(body) }, body };
  }
  const { upload, etags } = (await findUpload(client, object)) ?? (await createUpload(client, object));
  const parts: string[] = [];
  for await (const body of inParts(content, Math.max(minPartBytes, Math.ceil(size / (labelPart - 1))))) {
    const number = parts.length + 1;
    const known = etags.get(number);
    const etag =
      known !== undefined && known === etagOf(body)
        ? known
        : await putPart(client, { ...upload, number, body });
    parts.push(parent('Part', element('PartNumber', number), element('ETag', etag)));
  }
  const body = Buffer.from(root('CompleteMultipartUpload', parts.join('')));
  return { method: 'POST', key, query: { uploadId: upload.uploadId }, body };
}

function headersOf({ headers, tags, lock }: ArchivedObject): Record<string, string> {
  const tagging = tags.map((tag) => tag.map(encodeURIComponent).join('=')).join('&');
  return {
    ...Object.fromEntries(Object.entries(headers).map(([name, value]) => [name, headerValue(value)])),
    ...(tagging === '' ? {} : { 'x-amz-tagging': tagging }),
    ...lockHeaders(lock),
  };
}

/** An upload with the ETags of the parts that it has, by number. */
interface OpenUpload {
  readonly upload: Upload;
  readonly etags: ReadonlyMap<number, string>;
}

/** An upload gets its lock when it begins, so one that began with another lock isn't continued. */
function labelOf({ chain, lock }: ArchivedObject): string {
  return chain + Object.values(lockHeaders(lock)).join();
}

async function createUpload(client: BucketClient, object: ArchivedObject): Promise<OpenUpload> {
  const { key } = object;
  const headers = { ...headersOf(object), [historyHeader]: 'true' };
  const call = { method: 'POST', key, query: { uploads: '' }, headers } as const;
  const upload = {
    key,
    uploadId: (await client.document(call, 'InitiateMultipartUploadResult')).requiredText('UploadId'),
  };
  await putPart(client, { ...upload, number: labelPart, body: Buffer.from(labelOf(object)) });
  return { upload, etags: new Map() };
}

async function findUpload(client: BucketClient, object: ArchivedObject): Promise<OpenUpload | undefined> {
  const { key } = object;
  const page = await client.document(
    { method: 'GET', query: { uploads: '', prefix: key } },
    'ListMultipartUploadsResult',
  );
  for (const listed of page.all('Upload').filter((one) => one.text('Key') === key)) {
    const upload = { key, uploadId: listed.requiredText('UploadId') };
    const etags = await listParts(client, upload);
    if (etags.get(labelPart) === etagOf(labelOf(object))) return { upload, etags };
  }
  return undefined;
}

async function listParts(client: BucketClient, { key, uploadId }: Upload): Promise<Map<number, string>> {
  const etags = new Map<number, string>();
  for (let marker = '0'; ;) {
    const page = await client.document(
      { method: 'GET', key, query: { uploadId, 'part-number-marker': marker } },
      'ListPartsResult',
    );
    for (const part of page.all('Part'))
      etags.set(Number(part.requiredText('PartNumber')), part.requiredText('ETag'));
    if (page.text('IsTruncated') !== 'true') return etags;
    marker = page.requiredText('NextPartNumberMarker');
  }
}

async function putPart(
  client: BucketClient,
  part: Upload & { number: number; body: Buffer },
): Promise<string | undefined> {
  const { key, uploadId, number, body } = part;
  const query = { uploadId, partNumber: String(number) };
  return (
    await client.retrying(() => client.send({ method: 'PUT', key, query, headers: contentMd5(body), body }))
  ).headers.etag;
}

function etagOf(content: string | Buffer): string {
  return `"${hash('md5', content)}"`;
}
