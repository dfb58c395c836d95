import { textOf, type RequestOptions } from './http.ts';
import type { Session } from './session.ts';

const pageSize = 1000;

export interface ObjectName {
  readonly bucket: string;
  readonly key: string;
  /** Names one version. Without it, the name stands for the current version. */
  readonly versionId?: string;
}

export interface Folder {
  readonly bucket: string;
  readonly prefix: string;
}

/** Row of a listing. Without `object`, it is a folder: a prefix that keys have in common. */
export interface Entry {
  readonly key: string;
  readonly object?: { readonly sizeBytes: number; readonly modified: string; readonly versionId?: string };
  /** Whether only old versions and delete markers are left of it. */
  readonly isDeleted?: boolean;
}

export interface Page {
  readonly entries: readonly Entry[];
  /** Continuation token of the next page; undefined on the last one. */
  readonly next: string | undefined;
}

export interface PageRequest extends Folder {
  readonly delimiter: string;
  readonly token: string;
  readonly signal: AbortSignal;
  readonly maxKeys?: number;
}

export type S3Request = RequestOptions &
  Partial<ObjectName> & { readonly query?: Readonly<Record<string, string>> };

/** Sends a request to the S3 API. */
export function s3(session: Session, request: S3Request): Promise<XMLHttpRequest> {
  const { bucket = '', key, versionId } = request;
  const query = { ...request.query, ...(versionId !== undefined && { versionId }) };
  const path = (key === undefined ? [bucket] : [bucket, key]).map(encodeURIComponent).join('/');
  const parameters = Object.entries(query).map(([name, value]) => `${name}=${encodeURIComponent(value)}`);
  // Browsers add their own Cache-Control to a conditional request that has none, and the object would keep it.
  const isWrite = key !== undefined && (request.method === 'PUT' || request.method === 'POST');
  const headers = { ...(isWrite && { 'cache-control': '' }), ...request.headers };
  const target = encodeURIComponent(`/${path}?${parameters.join('&')}`);
  return session.send(`/console/s3?target=${target}`, { ...request, headers });
}

/** Sends a request to the S3 API, and returns the document that it answers with. */
export async function s3Xml(session: Session, request: S3Request): Promise<Document> {
  const { responseXML } = await s3(session, request);
  if (responseXML === null) throw new Error('The answer of the gateway is not valid XML.');
  return responseXML;
}

/** Returns one page of a listing, with its folders first. The empty token stands for the first page. */
export async function listPage(
  session: Session,
  request: PageRequest & { readonly startAfter?: string },
): Promise<Page> {
  const { bucket, prefix, delimiter, token, signal, maxKeys = pageSize, startAfter = '' } = request;
  const query = {
    'list-type': '2',
    // XML can't hold every character that a key can.
    'encoding-type': 'url',
    'max-keys': String(maxKeys),
    'continuation-token': token,
    ...(startAfter !== '' && { 'start-after': startAfter }),
    prefix,
    delimiter,
  };
  const xml = await s3Xml(session, { bucket, query, signal });
  const folders = Array.from(xml.querySelectorAll('CommonPrefixes'), (row) => ({
    key: decoded(textOf(row, 'Prefix')),
  }));
  const objects = Array.from(xml.querySelectorAll('Contents'), (row) => ({
    key: decoded(textOf(row, 'Key')),
    object: { sizeBytes: Number(textOf(row, 'Size')), modified: textOf(row, 'LastModified') },
  }));
  return { entries: [...folders, ...objects], next: textOf(xml, 'NextContinuationToken') || undefined };
}

/** Yields the current objects below a prefix, in one pass. */
export async function* objectsBelow(
  session: Session,
  folder: Folder & { readonly signal: AbortSignal },
): AsyncGenerator<Entry> {
  for (let token: string | undefined = ''; token !== undefined;) {
    const page: Page = await listPage(session, { ...folder, delimiter: '', token });
    yield* page.entries;
    token = page.next;
  }
}

/** Returns a prefix for the folder that a person typed. A slash alone means the top of the bucket. */
export function typedPrefix(text: string): string {
  if (text === '' || text === '/') return '';
  return text.endsWith('/') ? text : `${text}/`;
}

/** Decodes a name in a listing with `encoding-type=url`. */
export function decoded(name: string): string {
  return decodeURIComponent(name.replaceAll('+', ' '));
}
