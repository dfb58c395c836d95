import { withoutKeyArn } from '../../base/dialect/key_arn.ts';
import { createHash } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import { askForChecksum, checksumOfEncrypted } from '../../backend/content/checksums/answered_checksum.ts';
import { Checksums, type Checksummer } from '../../backend/content/checksums/checksums.ts';
import { decodeHeaderText } from '../../s3/request/header_text.ts';
import type { BucketCall, BucketClient } from '../../s3/client/bucket_client.ts';
import type { HttpAnswer } from '../../base/http/http_sender.ts';
import { TransferError } from './errors.ts';
import { preservedHeaders, type RecordOf } from './records.ts';

export interface VersionName {
  readonly key: string;
  /** Undefined in a bucket without versioning. */
  readonly versionId: string | undefined;
}

export type Attributes = Pick<RecordOf<'object'>, 'size' | 'etag' | 'headers' | 'tags'>;

export interface Download extends Disposable {
  readonly headers: IncomingHttpHeaders;
  /** With an MD5 or a checksum, the content is verified at its end, and continues after a broken connection. */
  readonly content: AsyncIterable<Uint8Array>;
}

/** Starts to read a version. */
export async function download(client: BucketClient, { key, versionId }: VersionName): Promise<Download> {
  const call = { method: 'GET', key, query: { versionId }, headers: askForChecksum } as const;
  const first = await client.retrying(() => client.open(call));
  return {
    headers: first.headers,
    content: readContent(client, { call, first }),
    [Symbol.dispose]: () => void first.destroy(),
  };
}

/** Returns what an archive keeps of a version, from the headers of a GET or HEAD and from its tags. */
export async function readAttributes(
  client: BucketClient,
  { key, versionId, headers }: VersionName & { readonly headers: IncomingHttpHeaders },
): Promise<Attributes> {
  const hasTags = Number(headers['x-amz-tagging-count'] ?? 0) > 0;
  const tagging = hasTags
    ? await client.document({ method: 'GET', key, query: { tagging: '', versionId } }, 'Tagging')
    : undefined;
  const tags = tagging?.all('TagSet').flatMap((set) => set.all('Tag')) ?? [];
  // No upload can name a tier, so an archive with its class couldn't be imported.
  const leftOut = headers['x-s3d-tier'] === undefined ? undefined : 'x-amz-storage-class';
  const preserved = Object.entries(headers).filter(
    ([name]) => name !== leftOut && preservedHeaders.test(name),
  );
  return {
    size: Number(headers['content-length']),
    etag: headers.etag ?? '',
    headers: Object.fromEntries(preserved.map(([name, value]) => [name, archivedValue(name, String(value))])),
    tags: tags.map((tag) => [tag.requiredText('Key'), tag.requiredText('Value')]),
  };
}

async function* readContent(
  client: BucketClient,
  { call, first }: { readonly call: BucketCall; readonly first: HttpAnswer },
): AsyncGenerator<Uint8Array> {
  const { etag = '' } = first.headers;
  const check = await checkOf(first.headers);
  let readBytes = 0;
  let response = first;
  for (let attempt = 0; ; attempt++) {
    try {
      for await (const piece of response as AsyncIterable<Buffer>) {
        check?.hash.update(piece);
        readBytes += piece.length;
        yield piece;
      }
      break;
    } catch (error) {
      // The store also ends a response whose checksum is wrong. A range would bypass that check, so it is used only if
      // the content is verified here.
      if (check === undefined) throw client.noAnswer(call, error);
      await client.backOff(client.noAnswer(call, error), attempt);
    }
    const headers = { range: `bytes=${readBytes}-`, 'if-match': etag };
    response = await client.retrying(() => client.open({ ...call, headers }));
  }
  if (check !== undefined && !check.expected.equals(check.hash.digest())) {
    throw new TransferError(`the content of ${JSON.stringify(call.key)} does not match its ${check.words}`);
  }
}

interface ContentCheck {
  readonly hash: Pick<Checksummer, 'update' | 'digest'>;
  readonly expected: Buffer;
  /** The end of the message about content that differs. */
  readonly words: string;
}

let checksums: Promise<Checksums> | undefined;

async function checkOf(headers: IncomingHttpHeaders): Promise<ContentCheck | undefined> {
  const checksum = checksumOfEncrypted(headers);
  if (checksum !== undefined) {
    const { algorithm, value } = checksum;
    const hash = (await (checksums ??= Checksums.load())).create(algorithm);
    return { hash, expected: Buffer.from(value, 'base64'), words: `${algorithm} ${value}` };
  }
  const md5 = /^"([0-9a-f]{32})"$/.exec(headers.etag ?? '')?.[1];
  if (md5 === undefined || headers['x-amz-server-side-encryption'] === 'aws:kms') return undefined;
  // An object whose bytes are still in another store shows neither a checksum nor its encryption.
  const hint =
    'x-amz-checksum-type' in headers ? '' : '; if the bucket is being migrated, wait until it is copied';
  return { hash: createHash('md5'), expected: Buffer.from(md5, 'hex'), words: `ETag "${md5}"${hint}` };
}

/** A KMS key is recorded by its name, which a store of either dialect takes. */
function archivedValue(header: string, value: string): string {
  return header === 'x-amz-server-side-encryption-aws-kms-key-id'
    ? withoutKeyArn(value)
    : decodeHeaderText(value);
}
