/** MinIO's fan-out: a form whose file is stored under many keys. */
import { z } from 'zod';
import type { IncomingBody } from '../../../backend/backend.ts';
import { given } from '../../../base/given.ts';
import { parseJson } from '../../../base/parsing/json.ts';
import { authorize } from '../../authorization.ts';
import { isRefusal, refusalMessage, S3Error } from '../../errors.ts';
import type { Call } from '../../exchange.ts';
import type { Reply } from '../../http/reply.ts';
import type { PostPolicy } from '../../request/post_policy.ts';
import { describesObject, storeEntry } from './store_entry.ts';

export const fanOutField = 'x-minio-fanout-list';
/** As in MinIO. */
export const maxFanOutBytes = 16 * 1024 ** 2;
const sdkLifetimeMs = 15 * 60_000;
const sdkSlackMs = 100;

const text = z.string().optional();
const texts = z.record(z.string(), z.string()).default({});
const entrySchema = z.strictObject({
  key: z.string().min(1),
  metadata: texts,
  tags: texts,
  contentType: text,
  contentEncoding: text,
  contentDisposition: text,
  contentLanguage: text,
  cacheControl: text,
  retention: text,
  retainUntil: text,
});
type Entry = z.infer<typeof entrySchema>;

/**
 * Returns whether minio-go has made this policy for a fan-out. It doesn't name the list, which must not be added to just
 * any form. But its key is the time in hexadecimal nanoseconds, it ends 15 minutes after that, and it limits nothing else.
 */
export function isFanOutPolicy({ fields, expiresMs, maxBytes }: PostPolicy): boolean {
  const [key, ...others] = fields.filter(
    ({ field }) =>
      !/^(?:bucket|x-amz-(?:date|algorithm|credential|security-token|checksum-.*|server-side-.*))$/.test(
        field,
      ),
  );
  if (key?.field !== 'key' || key.operator !== 'eq' || others.length > 0 || maxBytes < Infinity) return false;
  return Math.abs(expiresMs - sdkLifetimeMs - Number(`0x${key.value}`) / 1e6) < sdkSlackMs;
}

interface FanOut {
  readonly list: string;
  /** Whether the form's policy has a condition for the list. */
  readonly isListSigned: boolean;
  readonly body: IncomingBody;
}

/** Answers with a line of JSON for each key, which has either the new version or an error. */
export async function fanOut(call: Call, { list, isListSigned, body }: FanOut): Promise<Reply> {
  if (call.caller.kind === 'anonymous') throw new S3Error('AccessDenied');
  const entries = readList(list);
  // An application that signs forms for keys of its users' choice can be led to sign one that looks like minio-go's.
  const mayReplace = isListSigned || call.isPrivate?.() === true;
  const conditions: [string, string][] = mayReplace ? [] : [['if-none-match', '*']];
  await using staged = await call.services.backend.stageContent({
    bucket: call.bucket,
    authorize: authorize(call, 's3:PutObjectFanOut'),
    body,
    signal: call.signal,
  });
  const lines: string[] = [];
  for (const entry of entries) {
    const { key } = entry;
    const stream = staged.read();
    try {
      const { etag, headers, lastModifiedMs } = await storeEntry(call, {
        key,
        headers: [...headersOf(entry), ...conditions],
        body: { ...body, stream: call.access.rates?.pace(stream) ?? stream, sizeBytes: staged.sizeBytes },
      });
      lines.push(
        JSON.stringify({
          key,
          etag,
          versionId: headers['x-amz-version-id'],
          lastModified: new Date(lastModifiedMs),
        }),
      );
    } catch (error) {
      if (!isRefusal(error)) throw error;
      lines.push(JSON.stringify({ key, error: refusalMessage(error) }));
    } finally {
      await stream.return(undefined);
    }
  }
  return { status: 200, headers: { 'content-type': 'application/json' }, body: `${lines.join('\n')}\n` };
}

/** Reads objects of JSON that follow each other. minio-java puts nothing between them. */
function readList(list: string): Entry[] {
  try {
    const separated = list.replace(/"(?:[^"\\]|\\.)*"?|\}(?=\s*\{)/gs, (token) =>
      token === '}' ? '},' : token,
    );
    return z
      .array(entrySchema)
      .min(1)
      .parse(parseJson(`[${separated}]`));
  } catch {
    throw new S3Error('MalformedPOSTRequest', `${fanOutField} must have an object of JSON for each key.`);
  }
}

function headersOf(entry: Entry): [string, string][] {
  const named = given({
    'content-type': entry.contentType,
    'content-encoding': entry.contentEncoding,
    'content-disposition': entry.contentDisposition,
    'content-language': entry.contentLanguage,
    'cache-control': entry.cacheControl,
    'x-amz-object-lock-mode': entry.retention,
    'x-amz-object-lock-retain-until-date': entry.retainUntil,
    'x-amz-tagging': new URLSearchParams(entry.tags).toString(),
  });
  const metadata = Object.entries(entry.metadata).map(([spelled, value]): [string, string] => {
    const name = spelled.toLowerCase();
    return [describesObject(name) ? name : `x-amz-meta-${name}`, value];
  });
  return [...Object.entries(named), ...metadata];
}
