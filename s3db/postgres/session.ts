import { Socket } from 'node:net';
import { checkServerIdentity, type ConnectionOptions } from 'node:tls';
import pg from 'pg';
import { formatAddress, type HostPort } from '../../base/http/address.ts';
import { readPemFile, readTextFile } from '../../base/files/text_file.ts';
import { ConnectionLostError, messageOf, sqlState } from './failures.ts';
import type { PostgresUrl } from './url.ts';

/** SQL with its parameters. A statement with a name is prepared once for each session. */
export type Statement =
  string | { readonly name?: string; readonly text: string; readonly values?: unknown[] };
/** Result of a statement, with each value as the server writes it. */
export type Rows = readonly (readonly (string | null)[])[];

export interface Login {
  readonly url: PostgresUrl;
  /** File with the password. Like those for TLS, it is read for each new connection, so it may be replaced at any time. */
  readonly passwordFile?: string | undefined;
  /** File that keeps the latest timeline that was used. Without it, a restart forgets that there was a failover. */
  readonly timelinesFile?: string | undefined;
}

const connectMs = 3000;
/** Time after which a silent server counts as lost. */
export const answerMs = 5000;
// The library's binary mode damages values of the type bytea.
const asText = { getTypeParser: () => (text: string) => text };

/** One connection to one server. It can't be used after it has ended. */
export class Session {
  readonly host: HostPort;
  readonly #client: pg.Client;
  readonly #socket = new Socket();
  #lost: ConnectionLostError | undefined;

  private constructor(host: HostPort, config: pg.ClientConfig) {
    this.host = host;
    this.#client = new pg.Client({ ...config, ...host, stream: () => this.#socket });
    this.#client.on('error', (error) => this.end(error));
    this.#client.on('notice', ({ routine, message }) => {
      // The server reports success for a commit whose wait for the standby was cancelled.
      if (routine === 'SyncRepWaitForLSN') this.end(message);
    });
  }

  /** @throws errors of the network, of TLS, of files and of the server */
  static async open(host: HostPort, { url, passwordFile }: Login): Promise<Session> {
    const password =
      passwordFile === undefined ? url.password : (await readTextFile(passwordFile)).replace(/\r?\n$/, '');
    const session = new Session(host, {
      user: url.user,
      database: url.database,
      password: () => {
        if (password === undefined || password === '')
          throw new Error('the server asks for a password, but none is given');
        return password;
      },
      ssl: await tlsOptions(host, url),
      application_name: 's3d',
      pipeline: true,
      keepAlive: true,
    });
    const timer = setTimeout(() => session.end(`no connection within ${connectMs} ms`), connectMs);
    try {
      await session.#client.connect();
      return session;
    } catch (error) {
      const failure =
        session.#lost ??
        (session.#socket.readableEnded && sqlState(error) === '' ? session.end(error) : error);
      session.end(error);
      throw failure;
    } finally {
      clearTimeout(timer);
    }
  }

  /** Process ID in the greeting of the server, or of a pooler. */
  get announcedPid(): number {
    return (this.#client as pg.Client & { readonly processID: number }).processID;
  }

  get isOpen(): boolean {
    return this.#lost === undefined;
  }

  /**
   * Sends the statements in one trip, and returns their results.
   * @throws the first error of the server, after which no transaction is open; ConnectionLostError if the session ended
   */
  async run(statements: readonly Statement[], timeoutMs = answerMs): Promise<Rows[]> {
    const timer = setTimeout(() => this.end(`no answer within ${timeoutMs} ms`), timeoutMs);
    try {
      const results = await this.#send(statements);
      if (this.#lost !== undefined) throw this.#lost;
      return results;
    } catch (error) {
      if (sqlState(error) === '' || !this.isOpen) throw this.end(error);
      // An answer to this shows that the error wasn't one with which a server goes down in the middle of a commit.
      await this.#send(['rollback']).catch(() => Promise.reject(this.end(error)));
      throw error;
    } finally {
      clearTimeout(timer);
    }
  }

  /** Drops the connection. Returns the error that calls get from now on. */
  end(cause: unknown): ConnectionLostError {
    this.#socket.destroy();
    return (this.#lost ??= new ConnectionLostError(`${formatAddress(this.host)}: ${messageOf(cause)}`, {
      cause,
    }));
  }

  #send(statements: readonly Statement[]): Promise<Rows[]> {
    const { stream } = this.#client.connection;
    stream.cork();
    const results = statements.map(async (statement) => {
      const query = typeof statement === 'string' ? { text: statement } : statement;
      return (await this.#client.query<(string | null)[]>({ ...query, rowMode: 'array', types: asText }))
        .rows;
    });
    stream.uncork();
    return Promise.all(results);
  }
}

async function tlsOptions(
  { host }: HostPort,
  { sslMode, files }: PostgresUrl,
): Promise<ConnectionOptions | false> {
  if (sslMode === 'disable') return false;
  const [ca, cert, key] = await Promise.all(
    [files.ca, files.cert, files.key].map(async (path) =>
      path === undefined ? undefined : readPemFile(path),
    ),
  );
  return {
    ca,
    cert,
    key,
    // As in libpq, `require` verifies the certificate only if a CA is given.
    rejectUnauthorized: sslMode !== 'require' || ca !== undefined,
    checkServerIdentity: (_name, certificate) =>
      sslMode === 'verify-full' ? checkServerIdentity(host, certificate) : undefined,
  };
}
