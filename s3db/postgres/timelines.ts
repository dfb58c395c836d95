import { randomUUID } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { z } from 'zod';
import { replaceFile } from '../../base/files/durable_files.ts';
import { hasCode } from '../../base/system_errors.ts';
import { readTextFile } from '../../base/files/text_file.ts';
import type { Logger } from '../../base/logger.ts';
import { ConnectionLostError, messageOf, PostgresSetupError } from './failures.ts';
import type { ServerFacts } from './server_facts.ts';

const fileContent = z.record(z.string(), z.int());

/**
 * Returns the server to use: the writable one with the latest timeline, or undefined if none is writable. An old primary
 * that boots again is writable too, but lacks all that was written since the failover.
 * @param servers those that answer, the preferred one first
 * @throws ConnectionLostError if the choice could lose writes. That passes when a server is started or stopped.
 */
export function choosePrimary<T extends ServerFacts>(servers: readonly T[]): T | undefined {
  const writable = servers.filter(({ isWritable }) => isWritable);
  const [first] = writable;
  if (first === undefined || !first.dialect.isPostgres) return first;
  const latest = writable.reduce((best, one) => (isBehind(best, one) ? one : best));
  const rival = writable.find((one) => !isSameServer(one, latest) && !isBehind(one, latest));
  if (rival !== undefined) {
    throw new ConnectionLostError(
      `${latest.address} and ${rival.address} are both writable, and neither is known to be the successor of the other; stop the one that lacks the latest writes`,
    );
  }
  const witness = servers.find((one) => isBehind(latest, one));
  if (witness !== undefined)
    throw new ConnectionLostError(oldPrimary(latest, `${witness.address} has ${witness.history?.timeline}`));
  return latest;
}

/** Returns whether two addresses lead to one server. */
export function isSameServer(a: ServerFacts, b: ServerFacts): boolean {
  if (a.history === undefined || b.history === undefined) return a.address === b.address;
  return a.history.system === b.history.system && a.history.started === b.history.started;
}

/** Returns whether a failover has left the first server behind the second. */
export function isBehind({ history: a }: ServerFacts, { history: b }: ServerFacts): boolean {
  return a !== undefined && a.system === b?.system && a.timeline < b.timeline;
}

function oldPrimary({ address, history }: ServerFacts, evidence: string): string {
  return `${address} is a primary from before a failover: it has timeline ${history?.timeline}, but ${evidence}; start the new primary, and make this one its standby`;
}

/**
 * The latest timeline that was used, by system identifier. It exposes an old primary while the new one doesn't answer. A
 * file keeps it over restarts.
 */
export class UsedTimelines {
  readonly #file: string | undefined;
  readonly #logger: Logger;
  readonly #latest = new Map<string, number>();

  constructor(file: string | undefined, logger: Logger) {
    this.#file = file;
    this.#logger = logger;
  }

  /** Reads what earlier processes and other threads have used. @throws PostgresSetupError */
  async load(): Promise<void> {
    if (this.#file === undefined) return;
    try {
      const stored = fileContent.parse(JSON.parse(await readTextFile(this.#file)));
      for (const [system, timeline] of Object.entries(stored)) this.#raise(system, timeline);
    } catch (cause) {
      if (hasCode(cause, 'ENOENT')) return;
      const isDamaged = cause instanceof SyntaxError || cause instanceof z.ZodError;
      if (!isDamaged) throw cause;
      throw new PostgresSetupError(`${this.#file} is damaged; stop all old primaries, then delete it`, {
        cause,
      });
    }
  }

  /** @throws ConnectionLostError if a later timeline than the server's was used */
  require(server: ServerFacts): void {
    const used = this.#latest.get(server.history?.system ?? '') ?? 0;
    if (used <= (server.history?.timeline ?? 0)) return;
    const deletion = this.#file === undefined ? '' : `, delete ${this.#file},`;
    throw new ConnectionLostError(
      `${oldPrimary(server, `s3d has used ${used}`)}. To give up all writes since the failover instead, stop s3d${deletion} and start it again`,
    );
  }

  /** Notes that the server is used. A file that can't be written is no reason to stop serving. */
  async add({ history }: ServerFacts): Promise<void> {
    if (history === undefined || !this.#raise(history.system, history.timeline)) return;
    // No timeline is older than the first, so a server that never failed over needs no file.
    if (this.#file === undefined || history.timeline === 1) return;
    const temporary = `${this.#file}.${randomUUID()}`;
    const content = JSON.stringify(Object.fromEntries(this.#latest));
    try {
      await replaceFile(this.#file, { temporary, content }).finally(() => rm(temporary, { force: true }));
    } catch (error) {
      this.#logger.warn(
        { file: this.#file, reason: messageOf(error) },
        "cannot store PostgreSQL's timeline; after a restart, s3d can take an old primary while the new one is down",
      );
    }
  }

  #raise(system: string, timeline: number): boolean {
    const isLater = timeline > (this.#latest.get(system) ?? 0);
    if (isLater) this.#latest.set(system, timeline);
    return isLater;
  }
}
