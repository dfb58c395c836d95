import { isIP } from 'node:net';
import { createClient, ErrorReply, RESP_TYPES } from '@redis/client';
import { systemClock, type Clock } from '../../../base/time/clock.ts';
import type { Logger } from '../../../base/logger.ts';
import { withTimeout } from '../../../base/async/waiting.ts';
import { EntryCipher, envelopeBytes, type CacheItem } from './entry_cipher.ts';
import { cacheDefaults, type RedisOptions } from './options.ts';

const connectMs = 2000;
const writeMs = 10_000;
/** Time for which Redis isn't used after a failure. */
const retryMs = 2000;
/** Minimum time between two warnings. */
const quietMs = 60_000;
/** No further entry is written while this much is on its way. */
const maxWritingBytes = 16 * 1024 ** 2;
const maxCommands = 10_000;
const asBytes = { typeMapping: { [RESP_TYPES.BLOB_STRING]: Buffer } };

interface RedisPorts {
  readonly logger: Logger;
  readonly clock: Clock;
}

type Client = ReturnType<typeof newClient>;

/** Returns the options with which TLS names the server (SNI), which the library leaves out. An address is no valid name. */
function serverNameOf(url: string): { readonly tls: true; readonly servername: string } | undefined {
  const { protocol, hostname } = new URL(url);
  const isAddress = hostname.startsWith('[') || isIP(hostname) !== 0;
  return protocol === 'rediss:' && !isAddress ? { tls: true, servername: hostname } : undefined;
}

function newClient(url: string) {
  return createClient({
    url,
    RESP: 2,
    socket: { connectTimeout: connectMs, reconnectStrategy: false, ...serverNameOf(url) },
    commandsQueueMaxLength: maxCommands,
    disableOfflineQueue: true,
    disableClientInfo: true,
    // With these notifications, the server could send the client to another address.
    maintNotifications: 'disabled',
  });
}

/**
 * Second level of the cache, in Redis or Valkey. The server isn't trusted, and each of its failures counts as a miss.
 * After a timeout, reads bypass it until a new connection has answered. Only reads cause attempts to connect, so an idle
 * gateway stays idle.
 */
export class RedisCache {
  readonly #options: RedisOptions;
  readonly #ports: RedisPorts;
  readonly #cipher: EntryCipher;
  #client: Client | undefined;
  #isUp = false;
  #retryAtMs = 0;
  #quietUntilMs = 0;
  #writingBytes = 0;
  #errors = 0;

  private constructor(options: RedisOptions, ports: RedisPorts) {
    this.#options = options;
    this.#ports = ports;
    this.#cipher = new EntryCipher(options.secret);
  }

  /** Resolves after the first attempt to connect, even if it has failed. */
  static async open(options: RedisOptions, ports: RedisPorts): Promise<RedisCache> {
    const cache = new RedisCache(options, ports);
    await cache.#connect(newClient(options.url));
    return cache;
  }

  /** Number of failed connections, refused commands and invalid entries. */
  get errors(): number {
    return this.#errors;
  }

  /** Returns whether Redis can be used now. If not, connects in the background when that is due. */
  poll(): boolean {
    const isDue = this.#client === undefined && this.#ports.clock.monotonicMs() >= this.#retryAtMs;
    if (isDue) void this.#connect(newClient(this.#options.url));
    return this.#isUp;
  }

  async get(item: CacheItem): Promise<Uint8Array | undefined> {
    // Unlike GET, this limits the answer: to one byte more than the right entry has.
    const command = ['GETRANGE', this.#cipher.nameOf(item), '0', String(item.sizeBytes + envelopeBytes)];
    const entry = await this.#send(command, this.#options.timeoutMs ?? cacheDefaults.redisTimeoutMs);
    if (!(entry instanceof Uint8Array) || entry.length === 0) return undefined;
    try {
      return this.#cipher.open(item, entry);
    } catch (error) {
      this.#report(error, 'an entry in Redis is not authentic; the content is read from the store');
      return undefined;
    }
  }

  /** Stores an entry in the background, unless too much is being written. */
  offer(item: CacheItem, { bytes, ttlMs }: { readonly bytes: Uint8Array; readonly ttlMs: number }): void {
    if (!this.#isUp || this.#writingBytes >= maxWritingBytes) return;
    const entry = this.#cipher.seal(item, bytes);
    this.#writingBytes += entry.length;
    void this.#send(['SET', this.#cipher.nameOf(item), entry, 'PX', String(ttlMs)], writeMs).then(() => {
      this.#writingBytes -= entry.length;
    });
  }

  close(): void {
    this.#disconnect(Number.POSITIVE_INFINITY);
  }

  async #connect(client: Client): Promise<void> {
    this.#client = client;
    client.on('error', (error: unknown) => this.#fail(client, error));
    try {
      // The system accepts connections even for a server that hangs, so only an answer counts.
      await within(
        connectMs,
        client.connect().then(() => client.ping()),
      );
      if (this.#client !== client) return;
      this.#isUp = true;
      this.#ports.logger.info({ redis: new URL(this.#options.url).host }, 'the cache is connected to Redis');
    } catch (error) {
      this.#fail(client, error);
    }
  }

  /** Returns the answer, or undefined after a failure. */
  async #send(command: readonly (string | Buffer)[], timeoutMs: number): Promise<unknown> {
    const client = this.#client;
    if (client === undefined || !this.#isUp) return undefined;
    try {
      return await within(timeoutMs, client.sendCommand(command, asBytes));
    } catch (error) {
      if (error instanceof ErrorReply) this.#report(error, 'Redis refused a command of the cache');
      else this.#fail(client, error);
      return undefined;
    }
  }

  #fail(client: Client, error: unknown): void {
    // The other commands of a connection fail with it, and need no report of their own.
    if (this.#client !== client) return;
    this.#disconnect(retryMs);
    this.#report(error, 'Redis is not available; content is read from the store until it answers again');
  }

  #disconnect(pauseMs: number): void {
    const client = this.#client;
    this.#client = undefined;
    this.#isUp = false;
    this.#retryAtMs = this.#ports.clock.monotonicMs() + pauseMs;
    if (client?.isOpen === true) client.destroy();
  }

  #report(error: unknown, message: string): void {
    const { clock, logger } = this.#ports;
    this.#errors++;
    if (clock.monotonicMs() < this.#quietUntilMs) return;
    this.#quietUntilMs = clock.monotonicMs() + quietMs;
    logger.warn({ err: error, redis: new URL(this.#options.url).host }, message);
  }
}

function within<T>(ms: number, answer: Promise<T>): Promise<T> {
  const late = (): never => {
    throw new Error(`Redis did not answer within ${ms} ms`);
  };
  return withTimeout(answer, { ms, late, clock: systemClock });
}
