import { endStream, OwnedStream } from '../../base/async/owned_stream.ts';
import { given } from '../../base/given.ts';
import { rangeBytes, rangeOf, type ByteRange } from '../engine/content/ranges.ts';
import { verified } from '../engine/content/verification.ts';
import { refuse, type EngineContext } from '../engine/context.ts';
import type { LoadedBucket } from '../engine/bucket_settings.ts';
import { getObject, headObject } from '../engine/objects/get_object.ts';
import { checkReadPreconditions } from '../engine/objects/preconditions.ts';
import type { OtherSite } from '../engine/other_site.ts';
import { findBucket } from '../engine/read_bucket.ts';
import { removalRow } from '../engine/rows/comparison_rows.ts';
import { headOf, readTarget, seemsAllowed } from '../engine/versions/targets.ts';
import { RemoteError, type RemoteBucket } from '../remotes/remote.ts';
import { readsThrough, routesOf, type Route } from '../replication_configuration.ts';
import type { DescribeVersionRequest } from '../requests/foreign.ts';
import type {
  Checksum,
  GetObjectRequest,
  HeadObjectRequest,
  ObjectHead,
  ObjectRead,
} from '../requests/objects.ts';
import type { DescribedObject } from './described_object.ts';
import { askAbout, describeVersion } from './description.ts';
import { bucketAt } from './destination.ts';
import { asStore, findLocal } from './local_versions.ts';

/** Longest wait for the answer to a question, and for the start of content. */
const deadlineMs = { question: 3000, content: 30_000 };
/** After a site has failed to answer, one request in this time asks it again. */
const outageMs = 10_000;
/** Callers who may be allowed only by the object's tags or ACL have a small share, so that strangers can't use up that of others. */
const maxQuestions = { allowed: 256, doubtful: 16 };
const maxDownloads = 128;

/** A version that the other site has yet to send. */
interface Owed {
  readonly route: Route;
  readonly remote: RemoteBucket;
  readonly versionId: string;
  readonly object: DescribedObject;
}

/** Bytes of one part. `checksum` is present if they are all of it. */
interface Section {
  readonly offset: number;
  readonly lengthBytes: number;
  readonly checksum: Checksum | undefined;
}

/** Answers reads of versions that the other site has yet to send here. All other reads get this site's own answer. */
export class ReadThrough implements OtherSite {
  /** Totals since this thread started. `unanswered`: the other site wasn't asked, or gave no answer. */
  readonly counts = { served: 0, absent: 0, unanswered: 0 };
  readonly #context: EngineContext;
  readonly #questions = { allowed: 0, doubtful: 0 };
  #downloads = 0;
  /** For each remote that has failed, the monotonic time until which it isn't asked. */
  readonly #outages = new Map<string, number>();
  #warnedMs = -Infinity;

  constructor(context: EngineContext) {
    this.#context = context;
  }

  describeVersion(request: DescribeVersionRequest): Promise<string> {
    return describeVersion(this.#context, request);
  }

  async headObject(request: HeadObjectRequest): Promise<ObjectHead> {
    const owed = await this.#find(request);
    return owed === undefined ? headObject(this.#context, request) : answerFor(request, owed);
  }

  async getObject(request: GetObjectRequest): Promise<ObjectRead> {
    const owed = await this.#find(request);
    if (owed === undefined) return getObject(this.#context, request);
    const head = answerFor(request, owed);
    const range = head.range ?? { start: 0, end: head.sizeBytes - 1 };
    await request.admit?.(rangeBytes(range));
    try {
      return { ...head, body: await this.#download(request, { ...owed, range }) };
    } catch (error) {
      // The version was deleted there meanwhile.
      if (error instanceof RemoteError && error.status === 404) return getObject(this.#context, request);
      this.#failed(owed.route, error, request.signal);
      throw error;
    }
  }

  /** @throws what `authorize` throws for the version */
  async #find(request: HeadObjectRequest): Promise<Owed | undefined> {
    const context = this.#context;
    // A client's key never leaves this site.
    if (request.customerKey !== undefined) return undefined;
    const before = await bucketThatLacks(context, request);
    const owed = before && (await this.#ask(before, request));
    if (before === undefined || owed === undefined) return undefined;
    // Meanwhile the version may have arrived and been deleted, or the bucket's policy may have changed.
    const bucket = await bucketThatLacks(context, request);
    if (bucket === undefined || Buffer.compare(bucket.id, before.id) !== 0) return undefined;
    const name = { key: request.key, versionId: owed.versionId };
    if (await context.state.exists('state', removalRow(bucket.id, name).key)) return undefined;
    const { tags, original } = owed.object;
    request.authorize(bucket, {
      ...name,
      owner: original?.owner ?? bucket.owner,
      ...given({ tags, acl: original?.acl }),
    });
    this.counts.served++;
    return owed;
  }

  async #ask(bucket: LoadedBucket, request: HeadObjectRequest): Promise<Owed | undefined> {
    const { key, versionId, signal } = request;
    const [route] = routesOf(bucket);
    if (route === undefined) return undefined;
    const share = seemsAllowed(bucket, request) ? 'allowed' : 'doubtful';
    if (this.#questions[share] >= maxQuestions[share] || !this.#mayAsk(route)) {
      this.counts.unanswered++;
      return undefined;
    }
    this.#questions[share]++;
    try {
      const remote = await bucketAt(this.#context, { route, source: bucket, isUrgent: true });
      const found = await withDeadline({ ms: deadlineMs.question, signal }, (bounded) =>
        askAbout(remote, { source: bucket, key, versionId, wantsObject: true, signal: bounded }),
      );
      this.#outages.delete(route.remote);
      if (found?.owes === 'version' && found.versionId !== undefined && found.object !== undefined)
        return { route, remote, versionId: found.versionId, object: found.object };
      this.counts[found === undefined ? 'unanswered' : 'absent']++;
    } catch (error) {
      if (!(error instanceof RemoteError)) throw error;
      this.counts.unanswered++;
      this.#failed(route, error, signal);
    } finally {
      this.#questions[share]--;
    }
    return undefined;
  }

  #mayAsk({ remote }: Route): boolean {
    const [untilMs, nowMs] = [this.#outages.get(remote), this.#context.monotonicMs()];
    if (untilMs === undefined) return true;
    if (nowMs < untilMs) return false;
    this.#outages.set(remote, nowMs + outageMs);
    return true;
  }

  #failed({ remote, bucket }: Route, error: unknown, signal: AbortSignal | undefined): void {
    if (!(error instanceof RemoteError) || signal?.aborted === true) return;
    const nowMs = this.#context.monotonicMs();
    // The status 500 is about one object.
    if (error.isTransient && error.status !== 500) this.#outages.set(remote, nowMs + outageMs);
    if (nowMs - this.#warnedMs < outageMs) return;
    this.#warnedMs = nowMs;
    this.#context.logger.warn(
      { err: error, bucket, remote },
      "could not read from the other site; versions that haven't arrived yet can't be read here",
    );
  }

  /** Opens the first part before it returns, so that a failure becomes an error and not a short answer. */
  async #download(
    { key, signal }: GetObjectRequest,
    { remote, versionId, object, range }: Owed & { readonly range: ByteRange },
  ): Promise<AsyncIterable<Uint8Array>> {
    const { checksums } = this.#context;
    const open = async ({ checksum, ...wanted }: Section): Promise<Opened> => {
      const { body } = await withDeadline({ ms: deadlineMs.content, signal }, (bounded) =>
        remote.get({ key, versionId, ifMatch: object.etag, range: wanted, signal: bounded }),
      );
      const bytes = checksum && verified(body, { checksums, checksum, sizeBytes: wanted.lengthBytes });
      return { body, bytes: bytes ?? body };
    };
    if (this.#downloads >= maxDownloads)
      refuse('SlowDown', 'Too many objects are being read from the other site. Please try again.');
    this.#downloads++;
    try {
      const [first, ...others] = sectionsOf(object, range);
      const opened = first && (await open(first));
      return new OwnedStream(joined({ opened, others, open }), async () => {
        this.#downloads--;
        if (opened !== undefined) await endStream(opened.body);
      });
    } catch (error) {
      this.#downloads--;
      throw error;
    }
  }
}

interface Opened {
  readonly body: AsyncIterable<Uint8Array>;
  /** The body as it is verified. */
  readonly bytes: AsyncIterable<Uint8Array>;
}

async function* joined(parts: {
  readonly opened: Opened | undefined;
  readonly others: readonly Section[];
  readonly open: (section: Section) => Promise<Opened>;
}): AsyncGenerator<Uint8Array> {
  if (parts.opened !== undefined) yield* parts.opened.bytes;
  for (const section of parts.others) yield* (await parts.open(section)).bytes;
}

function sectionsOf(object: DescribedObject, range: ByteRange): Section[] {
  const whole = object.checksum?.type === 'FULL_OBJECT' ? object.checksum : undefined;
  const sections: Section[] = [];
  let start = 0;
  for (const { sizeBytes, checksum } of object.parts ?? [{ sizeBytes: object.sizeBytes, checksum: whole }]) {
    const offset = Math.max(start, range.start);
    const lengthBytes = Math.min(start + sizeBytes, range.end + 1) - offset;
    if (lengthBytes > 0)
      sections.push({ offset, lengthBytes, checksum: lengthBytes === sizeBytes ? checksum : undefined });
    start += sizeBytes;
  }
  return sections;
}

/** Returns the bucket if it reads through, and has neither the version nor, for a read without an ID, any version or marker. */
async function bucketThatLacks(
  context: EngineContext,
  { bucket, key, versionId }: HeadObjectRequest,
): Promise<LoadedBucket | undefined> {
  const found = (await findBucket(context, bucket))?.row;
  if (found === undefined || !readsThrough(found)) return undefined;
  const version =
    versionId === undefined
      ? headOf(await readTarget(context, { ...asStore, bucket, key }))
      : await findLocal(context, { bucket, key, versionId });
  return version === undefined ? found : undefined;
}

/** @throws BackendError PreconditionFailed, NotModified, InvalidRange, InvalidPartNumber */
function answerFor(request: HeadObjectRequest, { versionId, object }: Owed): ObjectHead {
  const { parts, checksum, original, ...fields } = object;
  const { key, partNumber, parts: page } = request;
  checkReadPreconditions(request.preconditions, { etag: object.etag, mtimeMs: object.lastModifiedMs });
  const isPart = partNumber !== undefined && parts !== undefined;
  return {
    ...fields,
    key,
    versionId,
    storageClass: original?.storageClass ?? 'STANDARD',
    replicationStatus: 'PENDING',
    ...given({
      range: rangeOf(request, object),
      checksum: isPart ? parts.find((part) => part.partNumber === partNumber)?.checksum : checksum,
      partsCount: parts?.length,
      parts: page && parts?.filter((part) => part.partNumber > page.after).slice(0, page.max),
    }),
  };
}

/** Aborts a call that hasn't resolved in time. A body that it has returned ends only with `signal`. */
async function withDeadline<T>(
  { ms, signal }: { readonly ms: number; readonly signal: AbortSignal | undefined },
  call: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const late = new AbortController();
  const timer = setTimeout(() => late.abort(new Error(`no answer within ${ms / 1000} s`)), ms);
  try {
    return await call(signal === undefined ? late.signal : AbortSignal.any([signal, late.signal]));
  } finally {
    clearTimeout(timer);
  }
}
