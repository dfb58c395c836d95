import { ArchiveUnavailableError } from '../../../../s3db/backup/archive/archive_store.ts';
import type { ArchiveSource } from '../../../../s3db/backup/archive/archiver.ts';
import type { LogPosition } from '../../../../s3db/backup/archive/feed_messages.ts';
import type { Config } from '../../../../server/config/config.ts';
import { DatabaseAdmin, post } from '../client.ts';

const pageStallMs = 15_000;
const baseStallMs = 60_000;

/** Reads the log and the bases from whichever replica leads. */
export class LeaderSource implements ArchiveSource {
  /** Each client has one connection, and a base occupies it for a long time. */
  readonly #forLog: DatabaseAdmin;
  readonly #forBases: DatabaseAdmin;
  /** The leader, until a request fails. Asking for it each time would wait for replicas that are down. */
  #leader: Awaited<ReturnType<DatabaseAdmin['leader']>> | undefined;

  private constructor(forLog: DatabaseAdmin, forBases: DatabaseAdmin) {
    this.#forLog = forLog;
    this.#forBases = forBases;
  }

  static async open(config: Config, caFile: string | undefined): Promise<LeaderSource> {
    return new LeaderSource(
      await DatabaseAdmin.open(config, caFile),
      await DatabaseAdmin.open(config, caFile),
    );
  }

  async begin(): Promise<LogPosition> {
    return (await this.#forLog.askLeader(
      post('/v1/archive/begin', {}),
      pageStallMs,
    )) as unknown as LogPosition;
  }

  page(after: number): AsyncIterable<Uint8Array> {
    return this.#download(this.#forLog, { path: `/v1/archive/log?after=${after}`, stallMs: pageStallMs });
  }

  base(signal?: AbortSignal): AsyncIterable<Uint8Array> {
    return this.#download(this.#forBases, { path: '/v1/archive/base', stallMs: baseStallMs, signal });
  }

  /** Returns the value of a row, if there is one. Must not be called while a base is read. */
  async row({
    table,
    key,
  }: {
    readonly table: string;
    readonly key: Buffer;
  }): Promise<Uint8Array | undefined> {
    const hex = key.toString('hex');
    const call = { method: 'GET', path: `/v1/scan/${table}?prefix=${hex}&limit=1`, headers: {} } as const;
    const { items } = await this.#forBases.askLeader(call, pageStallMs);
    const [first] = items as readonly { readonly key: string; readonly value: string }[];
    return first?.key === hex ? Buffer.from(first.value, 'base64') : undefined;
  }

  async close(): Promise<void> {
    await Promise.all([this.#forLog.close(), this.#forBases.close()]);
  }

  async *#download(
    database: DatabaseAdmin,
    request: { readonly path: string; readonly stallMs: number; readonly signal?: AbortSignal | undefined },
  ): AsyncGenerator<Uint8Array> {
    const { path, stallMs } = request;
    const stalled = new AbortController();
    const timer = setTimeout(() => stalled.abort(new Error(`no progress for ${stallMs / 1000}s`)), stallMs);
    const signal =
      request.signal === undefined ? stalled.signal : AbortSignal.any([stalled.signal, request.signal]);
    try {
      const leader = (this.#leader ??= await database.leader());
      for await (const piece of await database.download(leader, path, signal)) {
        timer.refresh();
        yield piece;
      }
    } catch (error) {
      this.#leader = undefined;
      if (!(error instanceof Error)) throw error;
      throw new ArchiveUnavailableError(`the database can't be read: ${error.message}`);
    } finally {
      clearTimeout(timer);
    }
  }
}
