import { given } from '../../base/given.ts';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { freePortBlock } from '../../base/testing/free_ports.ts';
import { S3Caller, type S3Answer } from '../harness/s3_caller.ts';
import { ServerProcess } from '../harness/server_process.ts';

export type Backend = 'filesystem' | 'distributed';

export interface KeyPair {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

/** Keys in the archived configs. They are not used anywhere else, and must not change. */
export const owner: KeyPair = {
  accessKeyId: 'AKIACOMPATIBILITY001',
  secretAccessKey: 'made-for-the-compatibility-test-alone',
};
/** Long enough for a machine that is busy with other tests. */
const readyMs = 120_000;
export const region = 'eu-central-1';

export interface S3Request {
  readonly method: 'GET' | 'HEAD' | 'PUT' | 'POST' | 'DELETE';
  /** Bucket and key are not encoded yet. */
  readonly bucket?: string;
  readonly key?: string;
  /** Query parameters. The value is '' for a parameter without a value, such as `versions`. */
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array | string;
}

/** Client for the S3 listener and the admin listener of a gateway on the loopback address. */
export class StoreClient {
  readonly endpoint: string;
  readonly ca: string;
  readonly #port: number;
  readonly #callers = new Map<string, S3Caller>();

  constructor(port: number, ca: string) {
    this.#port = port;
    this.endpoint = `https://127.0.0.1:${port}`;
    this.ca = ca;
  }

  /** Sends a signed S3 request. */
  async call(request: S3Request, keys: KeyPair = owner): Promise<S3Answer> {
    const { method, bucket, key, query = {}, headers = {}, body } = request;
    const path = [bucket, key].map((part) => (part === undefined ? '' : `/${encodePath(part)}`)).join('');
    const search = Object.entries(query)
      .map(([name, value]) => `${encode(name)}${value === '' ? '' : `=${encode(value)}`}`)
      .join('&');
    return this.#caller(this.#port, keys).call({
      method,
      path: `${path === '' ? '/' : path}${search === '' ? '' : `?${search}`}`,
      headers,
      ...(body === undefined ? {} : { body: Buffer.from(body) }),
    });
  }

  /**
   * Sends a signed S3 request that must succeed.
   * @throws Error with status and answer if it fails
   */
  async send(request: S3Request): Promise<S3Answer> {
    const answer = await this.call(request);
    // Completing an upload can fail after the answer has begun with status 200.
    if (answer.status >= 300 || answer.body.includes('<Error>')) {
      const { method, bucket = '', key = '', query = {} } = request;
      const what = `${method} ${bucket}/${key} ${JSON.stringify(query)}`;
      throw new Error(`${what}: ${answer.status} ${answer.body.toString('utf8', 0, 500)}`);
    }
    return answer;
  }

  /**
   * Sends a request to the admin API, which must succeed.
   * @returns the parsed answer
   */
  async admin(method: 'GET' | 'PUT' | 'POST' | 'PATCH', path: string, body?: object): Promise<unknown> {
    const json = body === undefined ? {} : { body: Buffer.from(JSON.stringify(body)) };
    const headers = { 'content-type': 'application/json' };
    const answer = await this.#caller(this.#port + 1000, owner).call({ method, path, headers, ...json });
    const text = answer.body.toString();
    if (answer.status >= 300) throw new Error(`${method} ${path}: ${answer.status} ${text}`);
    return JSON.parse(text) as unknown;
  }

  #caller(port: number, keys: KeyPair): S3Caller {
    const name = `${port} ${keys.accessKeyId}`;
    let caller = this.#callers.get(name);
    if (caller === undefined) {
      caller = new S3Caller({ host: '127.0.0.1', port, ca: this.ca, region, ...keys });
      this.#callers.set(name, caller);
    }
    return caller;
  }

  /** Closes the open connections. */
  close(): void {
    for (const caller of this.#callers.values()) caller.close();
    this.#callers.clear();
  }
}

/**
 * Program that runs on a store's directory, which contains `s3d.toml` and the base path `data/`. Everything runs in one
 * process.
 */
export class RunningStore extends StoreClient {
  readonly #server: ServerProcess;

  private constructor(server: ServerProcess, port: number, ca: string) {
    super(port, ca);
    this.#server = server;
  }

  /**
   * Starts the program with free ports instead of those in the config. The log file is next to the directory.
   * @throws Error with the end of the log if the program doesn't become ready
   * @param options `program` defaults to that of this checkout
   */
  static async start(options: {
    readonly directory: string;
    readonly backend: Backend;
    readonly program?: string | undefined;
  }): Promise<RunningStore> {
    const { directory, backend, program } = options;
    const port = await freePortBlock();
    const config = join(directory, 's3d.toml');
    await writeFile(config, withPorts(await readFile(config, 'utf8'), port), { mode: 0o600 });
    const data = join(directory, 'data');
    const logFile = `${directory}.log`;
    let server: ServerProcess;
    try {
      server = await ServerProcess.start({
        name: `the ${backend} store`,
        args: ['-backend', backend, '-config', config, '-base-path', data],
        logFile,
        readyMs,
        ...given({ command: program }),
      });
    } catch (error) {
      const log = await readFile(logFile, 'utf8');
      throw new Error(`the ${backend} store did not start; its log ends with\n${log.slice(-3000)}`, {
        cause: error,
      });
    }
    return new RunningStore(server, port, await readFile(join(data, 'certs', 'ca.pem'), 'utf8'));
  }

  /**
   * Stops the program normally.
   * @throws Error if its exit code isn't 0
   */
  async stop(): Promise<void> {
    this.close();
    const { code, signal } = await this.#server.kill('SIGTERM');
    if (code !== 0) throw new Error(`${this.#server.name} ended with ${code ?? signal ?? 'nothing'}`);
  }

  /** Kills the program, like a crash. Does nothing if it has already ended. */
  async kill(): Promise<void> {
    this.close();
    await this.#server.kill('SIGKILL');
  }
}

/** Moves all ports of a config into a free block, where they keep their order. */
function withPorts(config: string, base: number): string {
  return config.replace(
    /((?:^|_)port = |127\.0\.0\.1:)(\d+)/gm,
    (_, before: string, port: string) => `${before}${base + (Number(port) % 100)}`,
  );
}

/** Percent-encodes everything except unreserved characters, as signatures require. */
function encode(text: string): string {
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}

function encodePath(text: string): string {
  return text.split('/').map(encode).join('/');
}
