import { formatAddress, type HostPort } from '../../base/http/address.ts';
import type { Logger } from '../../base/logger.ts';
import type { Dialect } from './dialect.ts';
import { ConnectionLostError, isPassing, messageOf, PostgresSetupError, sqlState } from './failures.ts';
import { claimDatabase, type Claim } from './schema.ts';
import { readFacts, requireOwnProcess, type ServerFacts } from './server_facts.ts';
import { Session, type Login } from './session.ts';
import { choosePrimary, isBehind, isSameServer, UsedTimelines } from './timelines.ts';

export interface ServersOptions extends Login, Claim {
  readonly logger: Logger;
  /** Set by commands: they may run as root, and a gateway couldn't read the file of timelines that they wrote. */
  readonly onlyReadsTimelines?: boolean;
  /** Default: the dialect by the server's version. Tests run others on PostgreSQL. */
  readonly dialectOf?: (version: string) => Dialect;
}

export interface Connected extends ServerFacts {
  readonly session: Session;
}

/** Returns a session with the writable server: the same one as long as it lasts. */
export type Connection = () => Promise<Connected>;

/** Errors of this machine and of the network that pass: also too many open files, and a clock that isn't set yet. */
const passingErrors = /^(?:E(?:CONN|HOST|NET|TIMEDOUT|PIPE|NOTFOUND|AI_|ADDR|[MN]FILE)|CERT_NOT_YET_VALID)/;
/** Codes (SQLSTATE) of a full disk and of I/O errors. They end a write, but a later connection may succeed. */
const diskErrors = /^(?:53100|58)/;

/**
 * The hosts of a URL. All connections go to the same writable one, so that no read misses a write after a failover, and
 * none goes back to a primary from before a failover.
 */
export class Servers {
  readonly #options: ServersOptions;
  readonly #sessions = new Set<Session>();
  readonly #timelines: UsedTimelines;
  #current: Connected | undefined;
  #isClosed = false;

  constructor(options: ServersOptions) {
    this.#options = options;
    this.#timelines = new UsedTimelines(options.timelinesFile, options.logger);
  }

  /** Adds a connection, which is made when it is needed. Its calls throw ConnectionLostError or PostgresSetupError. */
  connection(): Connection {
    let connected: Connected | undefined;
    let connecting: Promise<Connected> | undefined;
    return async () => {
      if (connected?.session.isOpen === true) return connected;
      connected = await (connecting ??= this.#reconnect(connected).finally(() => (connecting = undefined)));
      return connected;
    };
  }

  /**
   * Ends all sessions if another host shows that their server is the wrong one. Sessions with an old primary don't break by
   * themselves when the new one comes into reach.
   */
  async review(): Promise<void> {
    const current = this.#current;
    if (current?.dialect.isPostgres !== true) return;
    const { answers } = await this.#ask(
      this.#options.url.hosts.filter((host) => host !== current.session.host),
    );
    for (const { session } of answers) session.end('the server was compared with the one in use');
    if (current !== this.#current) return;
    try {
      const primary = choosePrimary([current, ...answers]);
      if (primary !== current) this.#endSessions(`${primary?.address} has a later timeline`);
    } catch (error) {
      this.#endSessions(error);
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#endSessions('the connection was closed');
  }

  #endSessions(cause: unknown): void {
    for (const session of this.#sessions) session.end(cause);
  }

  /**
   * A commit that waits for a standby keeps its process on the server, even if its connection is dropped. So no further one
   * is sent in its place, or they would use up the server's connections.
   */
  async #reconnect(before: Connected | undefined): Promise<Connected> {
    const connected = await this.#connect(this.#hostsToAsk(before));
    const { session, dialect } = connected;
    if (before === undefined || !isSameServer(before, connected) || !dialect.hasLocks) return connected;
    const text = "select pid from pg_stat_activity where pid = $1 and wait_event = 'SyncRep'";
    const [waiting = []] = await session
      .run([{ text, values: [before.pid] }])
      .catch((error: unknown) => Promise.reject(session.end(error)));
    if (waiting.length > 0) throw session.end('commits wait for a synchronous standby that does not answer');
    return connected;
  }

  /**
   * Returns all hosts, the current one first. Only a connection that is new to the current host joins the open ones there
   * without asking the others, so that a silent host doesn't delay each connection after a failover.
   */
  #hostsToAsk(before: Connected | undefined): readonly HostPort[] {
    const current = this.#current?.session.host;
    const isInUse = [...this.#sessions].some(({ isOpen }) => isOpen);
    if (current !== undefined && isInUse && before?.session.host !== current) return [current];
    return this.#options.url.hosts.toSorted((a, b) => Number(b === current) - Number(a === current));
  }

  async #connect(hosts: readonly HostPort[]): Promise<Connected> {
    this.#requireOpen();
    const { answers, failures } = await this.#ask(hosts);
    let taken: Connected | undefined;
    try {
      const primary = choosePrimary(answers);
      for (const one of answers) if (one !== primary) one.session.end('another server was chosen');
      if (primary !== undefined) {
        await this.#prepare(primary).catch((error: unknown) =>
          Promise.reject(this.#describe(primary.session.host, error)),
        );
        this.#use(primary, answers);
        return (taken = primary);
      }
      for (const { address } of answers)
        failures.push(new ConnectionLostError(`${address}: the server is read-only, as a standby is`));
    } catch (error) {
      failures.unshift(error);
    } finally {
      for (const one of answers) if (one !== taken) one.session.end('the server was not taken');
    }
    const Failure = failures.some(isPassing) ? ConnectionLostError : PostgresSetupError;
    throw new Failure(failures.map(messageOf).join('; '));
  }

  /** Opens a session with each host. The caller ends them. */
  async #ask(hosts: readonly HostPort[]): Promise<{ answers: Connected[]; failures: unknown[] }> {
    const results = await Promise.all(
      hosts.map(async (host) => {
        let session: Session | undefined;
        try {
          session = await Session.open(host, this.#options);
          return { session, ...(await readFacts(session, this.#options.dialectOf)) };
        } catch (error) {
          session?.end(error);
          return this.#describe(host, error);
        }
      }),
    );
    return {
      answers: results.filter((result): result is Connected => !(result instanceof Error)),
      failures: results.filter((result) => result instanceof Error),
    };
  }

  async #prepare(primary: Connected): Promise<void> {
    const { session, dialect } = primary;
    await this.#timelines.load();
    this.#timelines.require(primary);
    await requireOwnProcess(session, primary, this.#options);
    await session.run(dialect.settings);
    // An empty database that turns up later is a mistake. It must not be served as an empty store.
    const mayCreate = this.#options.mayCreate && this.#current === undefined;
    await claimDatabase(session, { ...this.#options, mayCreate, dialect });
    if (this.#options.onlyReadsTimelines !== true) await this.#timelines.add(primary);
  }

  #use(primary: Connected, answers: readonly Connected[]): void {
    this.#requireOpen();
    // Another connection may have found a later timeline while this one was prepared.
    this.#timelines.require(primary);
    const { session, address: server, dialect, history } = primary;
    const { logger } = this.#options;
    if (session.host !== this.#current?.session.host) {
      logger.info(
        { server, product: dialect.product, timeline: history?.timeline },
        'connected to the metadata database',
      );
      for (const old of answers.filter((one) => one.isWritable && isBehind(one, primary))) {
        logger.warn(
          { server: old.address },
          'a primary from before a failover is still writable, and is not used; stop it, or make it a standby',
        );
      }
    }
    this.#current = primary;
    for (const other of this.#sessions) {
      if (other.host !== session.host) other.end('another server is writable now');
      if (!other.isOpen) this.#sessions.delete(other);
    }
    this.#sessions.add(session);
  }

  #requireOpen(): void {
    if (this.#isClosed) throw new PostgresSetupError('the connection was closed');
  }

  #describe(host: HostPort, error: unknown): Error {
    if (error instanceof ConnectionLostError) return error;
    const message = `${formatAddress(host)}: ${messageOf(error)}`;
    if (
      isPassing(error) ||
      diskErrors.test(sqlState(error)) ||
      passingErrors.test((error as NodeJS.ErrnoException).code ?? '')
    )
      return new ConnectionLostError(message);
    const { user, database } = this.#options.url;
    const advice =
      sqlState(error) === '42501'
        ? `; make ${user} the owner of the database ${database} and of its tables`
        : '';
    return new PostgresSetupError(message + advice);
  }
}
