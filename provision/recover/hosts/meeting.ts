import { randomUUID } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { sleep } from '../../../base/time/clock.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Endpoint } from '../../../server/process/dial.ts';
import type { Handlers } from '../../../transport/transport.ts';
import { answering, type Contact, type HostLinks } from './host_links.ts';

interface MeetingOptions {
  readonly self: string;
  readonly links: HostLinks;
  /** Hosts that the operator has given up. */
  readonly without: readonly string[];
  /** Time limit for the others to arrive. */
  readonly waitMs: number;
  readonly version: string;
  readonly note: (line: string) => void;
}

interface Question {
  readonly from: string;
  readonly endpoints: readonly Endpoint[];
  /** Number of the step whose value is wanted. */
  readonly step?: number;
}

interface Answer {
  /** Differs for each run of the command. */
  readonly run: string;
  readonly endpoints: readonly Endpoint[];
  /** Absent until the host has reached the step. */
  readonly shared: { readonly value: unknown } | undefined;
  readonly failure: string | undefined;
  /** Whether it needs nothing more from the others. */
  readonly isLeaving: boolean;
}

const pollMs = 100;
/** A wait that is shorter than this isn't worth a line. */
const quietMs = 2000;
const silenceMs = 60_000;
const lingerMs = 10_000;

/**
 * The runs of `s3d recover` on the hosts of a cluster. They go through the same steps, and each passes a step only when it
 * has the values of all. Nothing is decided by a majority: if one fails or is restarted, all end.
 */
export class Meeting {
  readonly #options: MeetingOptions;
  readonly #run = randomUUID();
  readonly #shared: { readonly value: unknown }[] = [];
  /** Runs by host, with this one. Empty until all have arrived. */
  #runs = new Map<string, string>();
  /** Hosts that may lack this one's last value or its failure. An answer is lost if the listener closes right after it. */
  #uninformed = new Set<string>();
  #failure: string | undefined;
  #isLeaving = false;

  constructor(options: MeetingOptions) {
    this.#options = options;
  }

  get handlers(): Handlers {
    return answering(({ from, endpoints, step }: Question): Answer => {
      this.#options.links.learn(endpoints);
      if (step !== undefined && this.#failure !== undefined) this.#uninformed.delete(from);
      const shared = step === undefined ? undefined : this.#shared[step];
      return {
        run: this.#run,
        endpoints: this.#news(step),
        shared,
        failure: this.#failure,
        isLeaving: this.#isLeaving,
      };
    });
  }

  /** The hosts that take part, in the same order on each of them. */
  get hosts(): string[] {
    return [...this.#runs.keys()];
  }

  /**
   * Waits for every host that any of them knows, except those that were given up.
   * @param whileServing is called while a host runs s3d as a server. If it returns something, the wait ends with that.
   */
  async gather<T>(whileServing: () => Promise<T | undefined>): Promise<T | undefined> {
    const { self, links, without, waitMs } = this.#options;
    const tell = this.#teller();
    const untilMs = performance.now() + waitMs;
    const expected = (): string[] => links.hosts.filter((host) => host !== self && !without.includes(host));
    for (;;) {
      const contacts = await this.#askAll(expected());
      const runs: [string, string][] = [[self, this.#run]];
      const missing: string[] = [];
      for (const [host, contact] of contacts) {
        if (contact.kind === 'answered' && contact.answer.failure === undefined)
          runs.push([host, contact.answer.run]);
        else missing.push(`${host} (${reasonOf(contact)})`);
      }
      if (runs.length > expected().length) {
        this.#runs = new Map(runs.sort(([a], [b]) => (a < b ? -1 : 1)));
        await this.#requireSameCompany();
        return undefined;
      }
      const instead = contacts.some(([, { kind }]) => kind === 'serving') ? await whileServing() : undefined;
      if (instead !== undefined) return instead;
      if (missing.length === 0) continue;
      const names = missing.join(', ');
      if (performance.now() >= untilMs) {
        throw ended(
          `gave up waiting for ${names}. Run 's3d recover' on all hosts at the same time, and name those that are lost with -without`,
        );
      }
      tell(`waiting for 's3d recover' on ${names}`);
      await sleep(pollMs);
    }
  }

  /** Refuses to go on if a host that takes no part is alive, because it could serve or recover a store of its own. */
  async requireNobodyElse(): Promise<void> {
    const { links, without } = this.#options;
    for (const [host, contact] of await this.#askAll(links.hosts.filter((one) => !this.#runs.has(one)))) {
      if (!without.includes(host))
        throw ended(`${host} belongs to the store too; run 's3d recover' on all hosts again, there first`);
      if (contact.kind === 'silent') continue;
      const advice =
        contact.kind === 'serving' ? 'runs s3d. Stop it there, and' : "runs 's3d recover' too. So";
      throw ended(`-without names ${host}, but that host ${advice} let it take part`);
    }
  }

  /**
   * Shares this host's value of the next step, and returns those of all hosts in the order of `hosts`. It waits as long
   * as the others answer, because they may be reading a large archive or asking their operator.
   * @param doing completes "waiting for HOST"
   */
  async share<T>(value: T, doing: string): Promise<T[]> {
    const { self, waitMs } = this.#options;
    const step = this.#shared.push({ value }) - 1;
    const values = new Map<string, unknown>([[self, value]]);
    const pending = (): string[] => this.hosts.filter((host) => !values.has(host));
    this.#uninformed = new Set(pending());
    const tell = this.#teller();
    for (let heardMs = performance.now(); ;) {
      const contacts = await this.#askAll(pending(), step);
      if (contacts.every(([, { kind }]) => kind === 'answered')) heardMs = performance.now();
      for (const [host, contact] of contacts) {
        if (contact.kind === 'silent' && performance.now() < heardMs + Math.min(waitMs, silenceMs)) continue;
        if (contact.kind !== 'answered' || contact.answer.run !== this.#runs.get(host))
          throw ended(`'s3d recover' was interrupted on ${host}; run it on all hosts again`);
        const { shared, failure } = contact.answer;
        if (failure !== undefined) throw ended(`on ${host}: ${failure}`);
        if (shared !== undefined) values.set(host, shared.value);
      }
      if (pending().length === 0) return this.hosts.map((host) => values.get(host) as T);
      const silent = contacts.filter(([, { kind }]) => kind === 'silent').map(([host]) => host);
      tell(
        silent.length > 0
          ? `no answer from ${silent.join(', ')}`
          : `waiting for ${pending().join(', ')} ${doing}`,
      );
      await sleep(pollMs);
    }
  }

  /** Stays for a moment, until the others know how this run has ended. */
  async leave(failure?: string): Promise<void> {
    const { self, waitMs } = this.#options;
    this.#failure ??= failure;
    this.#isLeaving = true;
    if (failure !== undefined) this.#uninformed = new Set(this.hosts.filter((host) => host !== self));
    const untilMs = performance.now() + Math.min(lingerMs, waitMs);
    while (this.#uninformed.size > 0 && performance.now() < untilMs) {
      await sleep(pollMs);
      for (const [host, contact] of await this.#askAll([...this.#uninformed])) {
        if (contact.kind !== 'answered' || contact.answer.isLeaving) this.#uninformed.delete(host);
      }
    }
  }

  async #requireSameCompany(): Promise<void> {
    const { links, without, version } = this.#options;
    const own = { version, runs: [...this.#runs] };
    for (const [at, other] of (await this.share(own, 'to meet the others')).entries()) {
      const host = String(this.hosts[at]);
      if (other.version !== version)
        throw ended(`${host} has s3d ${other.version}, not ${version}; use one version`);
      if (isDeepStrictEqual(other.runs, own.runs)) continue;
      throw ended(
        `${host} has begun a recovery of its own with ${other.runs.map(([name]) => name).join(', ')}; run 's3d recover' on all hosts again, with the same -without`,
      );
    }
    const unknown = without.find((host) => !links.hosts.includes(host));
    if (unknown !== undefined) this.#options.note(`-without: no address of ${unknown} is known`);
    await this.requireNobodyElse();
  }

  #askAll(hosts: readonly string[], step?: number): Promise<(readonly [string, Contact<Answer>])[]> {
    const { self, links } = this.#options;
    return Promise.all(
      hosts.map(async (host) => {
        const contact = await links.ask<Answer>(host, { from: self, endpoints: this.#news(step), step });
        if (contact.kind === 'answered') links.learn(contact.answer.endpoints);
        return [host, contact] as const;
      }),
    );
  }

  /** Hosts that joined later are missing in the configs of the others, so all tell each other whom they know. */
  #news(step: number | undefined): readonly Endpoint[] {
    return step === undefined ? this.#options.links.endpoints : [];
  }

  /** Returns a function that prints what a long wait is for, whenever that changes. */
  #teller(): (line: string) => void {
    const fromMs = performance.now() + quietMs;
    let last: string | undefined;
    return (line) => {
      if (line === last || performance.now() < fromMs) return;
      last = line;
      this.#options.note(line);
    };
  }
}

function reasonOf(contact: Contact<Answer>): string {
  if (contact.kind === 'answered') return `it has failed: ${String(contact.answer.failure)}`;
  return contact.kind === 'serving' ? 'it runs s3d; stop that first' : contact.reason;
}

function ended(message: string): UsageError {
  return new UsageError(`recover: ${message}`, { kind: 'unavailable' });
}
