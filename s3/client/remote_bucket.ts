import { unescape } from 'node:querystring';
import { messageOf } from '../../base/text/error_causes.ts';
import {
  RemoteError,
  type RemoteBody,
  type RemoteBucket,
  type RemoteCall,
  type RemoteHead,
  type RemoteHeaders,
  type RemoteListing,
  type RemoteName,
  type RemotePage,
  type RemoteRead,
  type RemoteUpload,
  type RemoteWrite,
  type RemoteWritten,
} from '../../backend/remotes/remote.ts';
import type { Retention, Tags } from '../../backend/requests/buckets.ts';
import { given } from '../../base/given.ts';
import { endStream, OwnedStream } from '../../base/async/owned_stream.ts';
import type { Pace } from '../../base/async/pace.ts';
import { taggingXml } from '../request/tags.ts';
import { readXml, type XmlElement } from '../xml/read.ts';
import { element, parent, root } from '../xml/write.ts';
import { contentMd5, type BucketCall, type BucketClient } from './bucket_client.ts';
import { RequestError } from './errors.ts';
import type { HttpAnswer } from '../../base/http/http_sender.ts';
import { readListing, unquoted } from './listing.ts';
import {
  fullPageKeys,
  isImpossiblePrefix,
  isSeaweedFs,
  reliableStart,
  withCreationTimes,
  withRealEtags,
} from './listing_quirks.ts';
import { headersOfRead, headersOfWrite, plainHeaders, readHead } from './object_headers.ts';

interface RemoteBucketOptions {
  /** Name of the remote, for messages. */
  readonly remote: string;
  /** Limits the bytes of content in both directions. */
  readonly pace?: Pick<Pace, 'take'> | undefined;
}

type Answer = Awaited<ReturnType<RemoteBucket['send']>>;

/** Uploads are paced in steps of this size, so that a low limit leaves no connection silent for long. */
const paceStepBytes = 64 * 1024;

/** A bucket of a remote, reached through the S3 API. */
export class S3RemoteBucket implements RemoteBucket {
  readonly #client: BucketClient;
  readonly #options: RemoteBucketOptions;

  constructor(client: BucketClient, options: RemoteBucketOptions) {
    this.#client = client;
    this.#options = options;
  }

  /** Returns the names of all buckets. The client must have the empty name as its bucket. */
  listBuckets(): Promise<string[]> {
    return this.#call({ method: 'GET' }, (answer) =>
      documentOf(answer, 'ListAllMyBucketsResult')
        .all('Buckets')
        .flatMap((buckets) => buckets.all('Bucket'))
        .map((bucket) => bucket.requiredText('Name')),
    );
  }

  async listVersions(request: RemoteListing & { readonly versionIdMarker?: string }): Promise<RemotePage> {
    const { keyMarker, versionIdMarker, maxKeys } = request;
    try {
      const markers = { 'key-marker': keyMarker, 'version-id-marker': versionIdMarker };
      const parameters = { query: { versions: '' }, markers };
      const first = await this.#list(request, parameters);
      if (!isSeaweedFs(first.headers)) return first.page;
      const isFull = first.page.next === undefined || maxKeys >= fullPageKeys;
      const full = isFull ? first : await this.#list({ ...request, maxKeys: fullPageKeys }, parameters);
      return await withRealEtags(withCreationTimes(reliableStart(full.page, maxKeys)), {
        bucket: this,
        request,
      });
    } catch (error) {
      const hasNoVersions = error instanceof RemoteError && error.code === 'NotImplemented';
      if (!hasNoVersions || (versionIdMarker ?? 'null') !== 'null') throw error;
      return this.listObjects(request);
    }
  }

  async listObjects(request: RemoteListing): Promise<RemotePage> {
    // Version 1 of this call takes keys and opaque markers in the same parameter.
    const { page, headers } = await this.#list(request, {
      query: {},
      markers: { marker: request.keyMarker },
    });
    return isSeaweedFs(headers) ? { ...page, hasRealFolders: true } : page;
  }

  head(request: RemoteRead): Promise<RemoteHead> {
    return this.#call(readCall('HEAD', request), ({ headers }) => readHead(headers, request));
  }

  async get(request: RemoteRead): Promise<RemoteHead & { readonly body: AsyncIterable<Uint8Array> }> {
    const call = readCall('GET', request);
    let answer: HttpAnswer | undefined;
    try {
      answer = await this.#client.open(call);
      const head = readHead(plainHeaders(answer.headers), request);
      return { ...head, body: new OwnedStream(this.#download(call, answer), closerOf(answer)) };
    } catch (error) {
      answer?.destroy();
      throw this.#failure(call, error);
    }
  }

  getTags(request: RemoteName): Promise<Tags> {
    return this.#call(objectCall(request, { method: 'GET', query: { tagging: '' } }), (answer) => {
      const tags = documentOf(answer, 'Tagging')
        .all('TagSet')
        .flatMap((set) => set.all('Tag'));
      return new Map(tags.map((tag) => [tag.requiredText('Key'), tag.text('Value') ?? '']));
    });
  }

  put(request: RemoteWrite & RemoteBody): Promise<RemoteWritten> {
    return this.#upload(objectCall(request, { method: 'PUT', headers: headersOfWrite(request) }), request);
  }

  createUpload(request: RemoteWrite): Promise<string> {
    const call = objectCall(request, {
      method: 'POST',
      query: { uploads: '' },
      headers: headersOfWrite(request),
    });
    return this.#call({ ...call, body: Buffer.alloc(0) }, (answer) =>
      documentOf(answer, 'InitiateMultipartUploadResult').requiredText('UploadId'),
    );
  }

  async uploadPart(request: RemoteUpload & RemoteBody & { readonly partNumber: number }): Promise<string> {
    const query = { uploadId: request.uploadId, partNumber: String(request.partNumber) };
    return (await this.#upload(objectCall(request, { method: 'PUT', query }), request)).etag;
  }

  completeUpload(request: Parameters<RemoteBucket['completeUpload']>[0]): Promise<RemoteWritten> {
    const parts = request.parts.map(({ partNumber, etag }) =>
      parent('Part', element('PartNumber', partNumber), element('ETag', `"${etag}"`)),
    );
    const body = Buffer.from(root('CompleteMultipartUpload', parts.join('')));
    const call = objectCall(request, { method: 'POST', query: { uploadId: request.uploadId }, body });
    return this.#call(call, (answer) => ({
      ...versionOf(answer),
      etag: unquoted(documentOf(answer, 'CompleteMultipartUploadResult').requiredText('ETag')),
    }));
  }

  async abortUpload(request: RemoteUpload): Promise<void> {
    await this.send(objectCall(request, { method: 'DELETE', query: { uploadId: request.uploadId } }));
  }

  listUploads({ key, headers, signal }: RemoteName): Promise<string[]> {
    const query = { uploads: '', prefix: key, 'encoding-type': 'url' };
    // The key sorts before all others with this prefix, so one page has up to 1,000 of its uploads.
    return this.#call({ method: 'GET', query, ...given({ headers, signal }) }, (answer) => {
      const page = documentOf(answer, 'ListMultipartUploadsResult');
      // SeaweedFS says that it encodes these keys, but doesn't.
      const isEncoded = page.text('EncodingType') === 'url';
      const isKey = (listed: string): boolean =>
        listed === key || (isEncoded && unescape(listed.replaceAll('+', ' ')) === key);
      return page
        .all('Upload')
        .filter((upload) => isKey(upload.requiredText('Key')))
        .map((upload) => upload.requiredText('UploadId'));
    });
  }

  delete(request: RemoteName): Promise<Omit<RemoteWritten, 'etag'>> {
    return this.#call(objectCall(request, { method: 'DELETE' }), versionOf);
  }

  putTags(request: RemoteName & { readonly tags: Tags }): Promise<void> {
    return this.#putDocument(request, { name: 'tagging', xml: taggingXml(request.tags) });
  }

  putRetention(request: RemoteName & { readonly retention: Retention | undefined }): Promise<void> {
    const { retention } = request;
    const until = retention === undefined ? undefined : new Date(retention.untilMs).toISOString();
    const xml = root('Retention', element('Mode', retention?.mode), element('RetainUntilDate', until));
    return this.#putDocument(request, { name: 'retention', xml });
  }

  putLegalHold(request: RemoteName & { readonly legalHold: boolean }): Promise<void> {
    const xml = root('LegalHold', element('Status', request.legalHold ? 'ON' : 'OFF'));
    return this.#putDocument(request, { name: 'legal-hold', xml });
  }

  send(call: RemoteCall): Promise<Answer> {
    const headers = { ...(call.body === undefined ? {} : contentMd5(call.body)), ...call.headers };
    return this.#call({ ...call, headers }, (answer) => answer);
  }

  async #putDocument(request: RemoteName, { name, xml }: { name: string; xml: string }): Promise<void> {
    await this.send(objectCall(request, { method: 'PUT', query: { [name]: '' }, body: Buffer.from(xml) }));
  }

  async #list(
    request: RemoteListing & { readonly versionIdMarker?: string },
    parameters: Record<'query' | 'markers', RemoteCall['query']>,
  ): Promise<{ readonly page: RemotePage; readonly headers: RemoteHeaders }> {
    const empty = { page: { versions: [], prefixes: [] }, headers: {} };
    const { prefix = '', keyMarker = '', delimiter, maxKeys, headers, signal } = request;
    // MinIO refuses a marker outside the prefix.
    const hasMarker = keyMarker !== '' && keyMarker.startsWith(prefix);
    if (!hasMarker && Buffer.compare(Buffer.from(keyMarker), Buffer.from(prefix)) > 0) return empty;
    const query = {
      ...parameters.query,
      ...(hasMarker ? parameters.markers : {}),
      prefix,
      delimiter,
      'max-keys': String(maxKeys),
      'encoding-type': 'url',
    };
    return this.#call({ method: 'GET', query, ...given({ headers, signal }) }, (answer) => {
      const page = readListing(answer.text);
      if (page.next?.keyMarker === keyMarker && page.next.versionIdMarker === request.versionIdMarker)
        throw new Error("the listing doesn't advance");
      return { page, headers: answer.headers };
    }).catch((error: unknown) => {
      if (isImpossiblePrefix(prefix, error)) return empty;
      throw error;
    });
  }

  async *#download(call: BucketCall, answer: HttpAnswer): AsyncGenerator<Uint8Array> {
    try {
      for await (const piece of answer as AsyncIterable<Uint8Array>) {
        await this.#options.pace?.take(piece.length, call.signal);
        yield piece;
      }
    } catch (error) {
      throw this.#failure(call, this.#client.noAnswer(call, error));
    }
  }

  async #upload(call: RemoteCall, content: RemoteBody): Promise<RemoteWritten> {
    const { pace } = this.#options;
    const source: { isStarted: boolean; error?: unknown } = { isStarted: false };
    async function* pieces(): AsyncGenerator<Uint8Array> {
      source.isStarted = true;
      try {
        for await (const piece of withCheckedEnd(content)) {
          for (let at = 0; at < piece.length; at += paceStepBytes) {
            const step = piece.subarray(at, at + paceStepBytes);
            await pace?.take(step.length, call.signal);
            yield step;
          }
        }
      } catch (error) {
        source.error = error;
        throw error;
      }
    }
    const md5 =
      content.contentMd5 === undefined ? undefined : Buffer.from(content.contentMd5).toString('base64');
    const headers = { ...call.headers, ...given({ 'content-md5': md5 }) };
    const body = { pieces: pieces(), length: content.sizeBytes };
    try {
      return await this.#call({ ...call, headers, body }, (answer) => {
        // A web server at a wrong endpoint may answer 200 to anything.
        const { etag } = answer.headers;
        if (etag === undefined) throw new Error('it has no ETag');
        return { ...versionOf(answer), etag: unquoted(etag) };
      });
    } catch (error) {
      throw source.error ?? error;
    } finally {
      if (!source.isStarted) await endStream(content.body);
    }
  }

  async #call<T>(call: BucketCall, parse: (answer: Answer) => T): Promise<T> {
    try {
      const { headers, text } = await this.#client.send(call);
      return parse({ headers: plainHeaders(headers), text });
    } catch (error) {
      throw this.#failure(call, error);
    }
  }

  #failure(call: BucketCall, error: unknown): RemoteError {
    const remote = `remote '${this.#options.remote}'`;
    if (error instanceof RequestError) {
      const { code, isTransient, status, headers } = error;
      return new RemoteError(`${remote}: ${error.message}`, {
        code,
        isTransient,
        status,
        headers: plainHeaders(headers),
      });
    }
    const message = `${remote}: ${this.#client.describe(call)} got an invalid answer: ${messageOf(error)}`;
    // A write may have been applied all the same.
    return new RemoteError(message, {
      code: 'InvalidAnswer',
      isTransient: !['GET', 'HEAD'].includes(call.method),
    });
  }
}

function objectCall({ key, versionId, headers, signal }: RemoteName, call: RemoteCall): RemoteCall {
  return { key, signal, ...given({ headers }), ...call, query: { ...call.query, versionId } };
}

function readCall(method: 'GET' | 'HEAD', request: RemoteRead): RemoteCall {
  const query = { partNumber: request.partNumber?.toString() };
  return objectCall(request, { method, query, headers: headersOfRead(request) });
}

function documentOf({ text }: Answer, rootName: string): XmlElement {
  // A slow answer may begin with white space, and 10,000 buckets have more tags than a request may have.
  return readXml(Buffer.from(text.trimStart()), rootName, { maxTags: 200_000 });
}

function versionOf({ headers }: { readonly headers: RemoteHeaders }): Omit<RemoteWritten, 'etag'> {
  return { headers, ...given({ versionId: headers['x-amz-version-id'] }) };
}

function closerOf(answer: HttpAnswer): () => Promise<void> {
  return async () => void answer.destroy();
}

/** Holds the last piece back until the body has ended well, because a body reports a wrong checksum only at its end. */
async function* withCheckedEnd({ body, sizeBytes }: RemoteBody): AsyncGenerator<Uint8Array> {
  let readBytes = 0;
  let last: Uint8Array | undefined;
  for await (const piece of body) {
    readBytes += piece.length;
    if (readBytes > sizeBytes) break;
    if (readBytes < sizeBytes) yield piece;
    // The body may use its buffer again.
    else last ??= Buffer.from(piece);
  }
  if (readBytes !== sizeBytes) throw new RangeError(`a body of ${sizeBytes} bytes delivered ${readBytes}`);
  if (last !== undefined) yield last;
}
