/** Requests about one object that several pages need. */
import { ApiError, textOf } from './http.ts';
import { s3, s3Xml, type Entry, type ObjectName, type S3Request } from './s3.ts';
import type { Session } from './session.ts';

/** HTTP headers, with their names in lower case. */
export type Head = Readonly<Record<string, string>>;

/** Returns the headers of an object. The answer to HEAD has no message, so this function supplies the common ones. */
export async function headersOf(
  session: Session,
  object: ObjectName & { readonly signal: AbortSignal },
): Promise<Head> {
  try {
    const answer = await s3(session, { ...object, method: 'HEAD' });
    const lines = answer.getAllResponseHeaders().split('\r\n');
    return Object.fromEntries(
      lines.map((line) => [line.slice(0, line.indexOf(':')), line.slice(line.indexOf(':') + 2)]),
    );
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    const reasons: Readonly<Record<number, string>> = {
      400: "The object can't be read. It may be encrypted with a key that only its client has (SSE-C).",
      403: 'You may not read this object.',
      404: 'The object no longer exists.',
    };
    throw new ApiError(reasons[error.status] ?? error.message, error);
  }
}

export async function tagsOf(
  session: Session,
  object: ObjectName & { readonly signal?: AbortSignal },
): Promise<[name: string, value: string][]> {
  const xml = await s3Xml(session, { ...object, query: { tagging: '' } });
  return Array.from(xml.querySelectorAll('Tag'), (tag) => [textOf(tag, 'Key'), textOf(tag, 'Value')]);
}

/** Returns the headers with which a deletion fails if the object was written again. Unlike If-Match, they need no right to read. */
export function ifUnchanged({ sizeBytes, modified }: NonNullable<Entry['object']>): Head {
  return {
    'x-amz-if-match-size': String(sizeBytes),
    'x-amz-if-match-last-modified-time': new Date(modified).toUTCString(),
  };
}

/** Begins a multipart upload, and returns its ID. It takes no signal, because a stop would lose the ID. */
export async function createUpload(
  session: Session,
  { bucket, key, headers }: ObjectName & { readonly headers: Head },
): Promise<string> {
  const answer = await s3(session, { bucket, key, headers, method: 'POST', query: { uploads: '' } });
  // The answer repeats the key, and isn't valid XML if that has control characters.
  const uploadId = /<UploadId>([^<]+)</.exec(answer.responseText)?.[1];
  if (uploadId === undefined) throw new Error('The gateway did not begin the upload.');
  return uploadId;
}

/** Sends a write that may get status 200 before its outcome is known, and throws unless the answer has the element `result`. */
export async function confirmedWrite(
  session: Session,
  { result, ...request }: S3Request & { readonly result: string },
): Promise<XMLHttpRequest> {
  const answer = await s3(session, request);
  if (!answer.responseText.includes(`</${result}>`))
    throw new Error('The gateway did not confirm that it stored the object.');
  return answer;
}
