import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ObjectLayout } from '../../../admin/maintenance/api.ts';
import type { Migration } from '../../../admin/migration/api.ts';
import type { Random } from '../../sim/random.ts';
import { bucket } from './client.ts';
import { rootKey } from './machine.ts';
import type { MinioPast } from './minio_past.ts';
import type { Site } from './site.ts';
import { Violation } from './violation.ts';

const adminPort = 10_000;
const pollMs = 10;

interface Surroundings {
  readonly site: Site;
  readonly past: MinioPast;
  /** Whether the operator has MinIO's files freed as they are copied. */
  readonly frees: boolean;
  readonly patienceMs: number;
  readonly log: (line: string) => void;
}

/**
 * Holds the move from MinIO's disks in its middle until the events strike. It steers by the admin API, because a small
 * bucket can be copied while a command starts.
 */
export class Move {
  /** Keys of MinIO that are copied last. */
  readonly lastKeys: readonly string[];
  readonly isVersioned: boolean;
  readonly #around: Surroundings;
  readonly #random: Random;
  /** What the next strike does. Undefined if this event has struck already. */
  #next: { readonly isFirst: boolean; readonly resumes: boolean } | undefined;

  constructor(around: Surroundings, random: Random) {
    this.lastKeys = [...new Set(around.past.versions.slice(-80).map(({ key }) => key))];
    this.isVersioned = around.past.isVersioned;
    this.#around = around;
    this.#random = random;
  }

  /** Waits for the first start, and pauses the move as soon as a part is copied, or freed. */
  async holdHalfway(): Promise<void> {
    await this.#call('POST', `/migrations/${bucket}/pause`);
    if (this.#around.frees) await this.#call('POST', '/migrations/free-as-copied', { accept_losses: false });
    await this.#call('POST', `/migrations/${bucket}/resume`);
    const endMs = performance.now() + this.#around.patienceMs;
    while (!this.#hasBegun(await this.#status())) {
      if (performance.now() > endMs)
        throw new Violation(
          `the move does not begin: ${JSON.stringify(await this.#call('GET', '/migrations'))}`,
        );
      await sleep(pollMs);
    }
    await this.#call('POST', `/migrations/${bucket}/pause`);
  }

  /** Prepares for an event. The last one mostly meets the copying at work; the others leave a part for it. */
  arm({ isFirst, isLast }: { readonly isFirst: boolean; readonly isLast: boolean }): void {
    this.#next = { isFirst, resumes: isLast && this.#random.chance(0.7) };
  }

  /**
   * Events call this just before they do harm.
   * @throws Error unless the move is in its middle, or the operator was told to resume it after an earlier event
   */
  async strike(): Promise<void> {
    const { log } = this.#around;
    const next = this.#next;
    this.#next = undefined;
    if (next === undefined) return;
    const status = await this.#status();
    const { state, paused, versions, total_versions: total } = status;
    const facts = `${state}${paused ? ', paused' : ''}, ${versions} of ${total} versions copied, ${this.#freedKeys()} keys freed`;
    log(`the move: ${facts}`);
    if (!paused && !next.isFirst) return;
    if (state !== 'copying' || !this.#hasBegun(status) || !(await this.#hasUncopied()))
      throw new Error(`the move is not in its middle: ${facts}`);
    if (!next.resumes) return;
    log('the copying goes on');
    await this.#call('POST', `/migrations/${bucket}/resume`);
    await sleep(this.#random.below(400));
  }

  /** @throws Error if the event has not called `strike` */
  assertStruck(): void {
    if (this.#next !== undefined) throw new Error('the event has not said when it strikes');
  }

  #hasBegun({ versions }: Migration): boolean {
    return this.#around.frees ? this.#freedKeys() > 0 : versions > 0;
  }

  /** The status lags behind the copying, so this asks where the bytes of the last keys are. */
  async #hasUncopied(): Promise<boolean> {
    for (const key of this.lastKeys) {
      const path = `/buckets/${bucket}/inspect?key=${key}&quick=true`;
      const layout = (await this.#call('GET', path)) as Partial<ObjectLayout>;
      if (layout.parts?.some(({ storage }) => storage === 'remote') === true) return true;
    }
    return false;
  }

  #freedKeys(): number {
    const { bays } = this.#around.site;
    const keys = [...new Set(this.#around.past.versions.map(({ key }) => key))];
    return keys.filter((key) => !bays.some(({ disk }) => existsSync(join(disk.path, bucket, key)))).length;
  }

  async #status(): Promise<Migration> {
    const { migrations } = (await this.#call('GET', '/migrations')) as { migrations: Migration[] };
    const status = migrations.find((one) => one.bucket === bucket);
    if (status === undefined) throw new Violation(`the bucket ${bucket} of MinIO has no migration`);
    return status;
  }

  /** Repeats a call of the admin API until it succeeds. */
  async #call(method: 'GET' | 'POST', path: string, body?: object): Promise<unknown> {
    const { site, patienceMs } = this.#around;
    const key = Buffer.from(`${rootKey.accessKeyId}:${rootKey.secretAccessKey}`).toString('base64');
    const signal = AbortSignal.timeout(patienceMs);
    let failure = '';
    while (!signal.aborted) {
      try {
        const answer = await fetch(`http://${site.first.address}:${adminPort}${path}`, {
          ...{ method, signal, ...(body && { body: JSON.stringify(body) }) },
          headers: { authorization: `Basic ${key}`, 'content-type': 'application/json', connection: 'close' },
        });
        // A client may have deleted the key that is inspected.
        if (answer.status === 404 && path.includes('/inspect')) return {};
        if (answer.ok) return await answer.json();
        failure = `${answer.status} ${await answer.text()}`;
      } catch (error) {
        // The deadline says less than the failure before it.
        if (error !== signal.reason) failure = String(error);
      }
      await sleep(pollMs);
    }
    throw new Violation(
      `${method} ${path} does not succeed: ${failure}\n${(await site.first.output()).slice(-8).join('\n')}`,
    );
  }
}
