import { ApiError, hasCode, isDenial, messageOf, textOf } from '../api/http.ts';
import { inParallel } from '../api/parallel.ts';
import { listPage, s3, s3Xml, type Entry, type Folder } from '../api/s3.ts';
import type { Session } from '../api/session.ts';
import { copyObject, headersOf } from './copy.ts';
import { checkRoots, checkSteps, maxObjects, type Root, type Step } from './copy_plan.ts';

const maxListedFailures = 200;

interface JobOptions {
  readonly fromBucket: string;
  readonly toBucket: string;
  readonly roots: readonly (Root & { readonly sizeBytes: number })[];
  readonly isMove: boolean;
}

/**
 * Copies or moves objects, and dispatches `change` as it goes. Every write and deletion is conditional, so the job
 * destroys only the targets that `plan` found, and only those sources that it has copied.
 */
export class CopyJob extends EventTarget {
  /** `asking`: some targets exist, and the person decides about them. */
  stage: 'planning' | 'asking' | 'running' | 'ended' = 'planning';
  steps: readonly Step[] = [];
  /** Whether the target bucket is known to keep replaced objects as versions. */
  keepsVersions = false;
  readonly counts = { done: 0, skipped: 0, failed: 0, copiedBytes: 0 };
  /** The first of the failures. */
  readonly failures: { readonly key: string; readonly reason: string }[] = [];
  readonly #session: Session;
  readonly #options: JobOptions;
  readonly #stop = new AbortController();
  readonly #signal: AbortSignal;

  constructor(session: Session, options: JobOptions) {
    super();
    this.#session = session;
    this.#options = options;
    this.#signal = AbortSignal.any([this.#stop.signal, session.ended]);
  }

  stop(): void {
    this.#stop.abort(new Error('Stopped.'));
  }

  /** Finds the sources, and the targets that exist. It changes nothing. */
  async plan(): Promise<void> {
    const { fromBucket, toBucket, roots } = this.#options;
    const place = { isSameBucket: fromBucket === toBucket };
    checkRoots(roots, place);
    const steps: Step[] = [];
    const maybeTaken = new Set<string>();
    for (const root of roots) {
      if (root.isFolder) {
        const first = steps.length;
        for (const { key, object } of await this.#list({ bucket: fromBucket, prefix: root.from }))
          steps.push({
            from: key,
            to: root.to + key.slice(root.from.length),
            sizeBytes: object?.sizeBytes ?? 0,
          });
        if (steps.length > maxObjects) break;
        const targets = steps.slice(first).map(({ to }) => to);
        for (const key of await this.#maybeTaken(root.to, targets)) maybeTaken.add(key);
      } else {
        steps.push(root);
        maybeTaken.add(root.to);
      }
    }
    checkSteps(steps, place);
    if (steps.length === 0) throw new Error('There are no objects in this folder.');
    await inParallel([...steps.entries()], async ([at, step]) => {
      if (maybeTaken.has(step.to)) steps[at] = await this.#withExisting(step);
    });
    this.steps = steps;
    if (steps.every(({ existing }) => existing === undefined)) return;
    this.keepsVersions = await this.#targetKeepsVersions();
    this.stage = 'asking';
  }

  /** Carries out the plan. An object that fails is recorded, and the others go on. */
  async run({ replaces }: { readonly replaces: boolean }): Promise<void> {
    const { length } = this.steps;
    if (!replaces) this.steps = this.steps.filter(({ existing }) => existing === undefined);
    this.counts.skipped = length - this.steps.length;
    this.stage = 'running';
    this.#changed();
    await inParallel(this.steps, async (step) => {
      if (this.#signal.aborted) return;
      try {
        await this.#transfer(step);
        this.counts.done += 1;
      } catch (error) {
        if (error === this.#signal.reason) return;
        this.counts.failed += 1;
        if (this.failures.length < maxListedFailures)
          this.failures.push({ key: step.from, reason: reasonOf(error) });
      }
      this.#changed();
    });
    this.stage = 'ended';
    this.#changed();
  }

  async #transfer({ from: key, to, existing }: Step): Promise<void> {
    const { fromBucket, toBucket, isMove } = this.#options;
    const from = { bucket: fromBucket, key };
    const source = await copyObject(this.#session, {
      from,
      to: { bucket: toBucket, key: to },
      headers: existing === undefined ? { 'if-none-match': '*' } : { 'if-match': existing.etag },
      signal: this.#signal,
      onCopied: (bytes) => {
        this.counts.copiedBytes += bytes;
        this.#changed();
      },
    });
    if (!isMove) return;
    // The time also tells apart an object that has the same content, but was stored again with other metadata.
    const headers = {
      'if-match': source['etag'] ?? '',
      'x-amz-if-match-last-modified-time': source['last-modified'] ?? '',
    };
    // A stop doesn't interrupt this request, so that the report is true.
    await s3(this.#session, { ...from, method: 'DELETE', headers }).catch((error: unknown) => {
      if (hasCode(error, 'NoSuchKey')) return;
      const reason = hasCode(error, 'PreconditionFailed') ? 'It has changed since.' : messageOf(error);
      throw new Error(`It was copied, but not removed here. ${reason}`);
    });
  }

  /** Returns the objects under a prefix, and stops once they are more than `maxObjects`. */
  async #list(folder: Folder): Promise<Entry[]> {
    const entries: Entry[] = [];
    for (let token: string | undefined = ''; token !== undefined && entries.length <= maxObjects;) {
      const page = await listPage(this.#session, { ...folder, delimiter: '', token, signal: this.#signal });
      entries.push(...page.entries);
      token = page.next;
    }
    return entries;
  }

  /** Returns those of the keys under a prefix that a listing doesn't show to be free. */
  async #maybeTaken(prefix: string, keys: readonly string[]): Promise<readonly string[]> {
    try {
      const entries = await this.#list({ bucket: this.#options.toBucket, prefix });
      const listed = new Set(entries.map(({ key }) => key));
      return entries.length > maxObjects ? keys : keys.filter((key) => listed.has(key));
    } catch (error) {
      if (isDenial(error)) return keys;
      throw error;
    }
  }

  async #withExisting(step: Step): Promise<Step> {
    try {
      const object = { bucket: this.#options.toBucket, key: step.to, signal: this.#signal };
      const { etag = '', 'content-length': size } = await headersOf(this.#session, object);
      return { ...step, existing: { etag, sizeBytes: Number(size) } };
    } catch (error) {
      // A target that can't be read counts as free. If it isn't, the condition of the copy protects it.
      if (error instanceof ApiError && [400, 403, 404].includes(error.status)) return step;
      throw error;
    }
  }

  async #targetKeepsVersions(): Promise<boolean> {
    try {
      const request = { bucket: this.#options.toBucket, query: { versioning: '' }, signal: this.#signal };
      return textOf(await s3Xml(this.#session, request), 'Status') === 'Enabled';
    } catch (error) {
      if (isDenial(error) || hasCode(error, 'NotImplemented')) return false;
      throw error;
    }
  }

  #changed(): void {
    this.dispatchEvent(new Event('change'));
  }
}

function reasonOf(error: unknown): string {
  if (hasCode(error, 'PreconditionFailed', 'ConditionalRequestConflict'))
    return 'The source has changed, or another object is at the target. Nothing was replaced.';
  return hasCode(error, 'AccessDenied') ? `You may not copy it there. ${messageOf(error)}` : messageOf(error);
}
