import type { Bucket } from '../../backend/backend.ts';
import type { Meter, MeteredTransfer } from '../../backend/rate_limits/meter.ts';
import type { RateLimiter } from '../../backend/rate_limits/rate_limiter.ts';
import { bufferPool } from '../../base/bytes/buffer_pool.ts';
import { S3Error } from '../errors.ts';
import type { Caller, Exchange, RequestRates, S3Env } from '../exchange.ts';
import type { ClientBody } from '../http/client_body.ts';
import type { Reply } from '../http/reply.ts';

/** The six refusals, by their messages. A new error for each request of a flood would cost a stack trace. */
const refusals = new Map<string, S3Error>();

/**
 * Puts a request under the rate limits of tenants, if the store has any. It comes after the authentication.
 * @throws S3Error SlowDown if the request's bucket is at its limit
 */
export function limitRates(exchange: Exchange, env: S3Env['Bindings'], limiter: RateLimiter): void {
  // A translated request without a connection is a step of `apply`, which must be able to lift a limit.
  const isOwnStep = env.translated !== undefined && env.incoming === undefined;
  // A busy tenant must not hold up the second copy of its data.
  const isSite = exchange.caller?.kind === 'signed' && exchange.caller.credential.isSite === true;
  if (!limiter.hasLimits || isOwnStep || isSite || exchange.method === 'OPTIONS') return;
  const rates = new MeteredRequest(exchange, limiter);
  exchange.access.rates = rates;
  rates.checkBucket(exchange.resource?.bucket ?? '');
}

/** Returns the request's body, read no faster than its limits allow. */
export function pacedBody({ body, access: { rates } }: Exchange): ClientBody {
  if (rates === undefined) return body;
  return {
    get started() {
      return body.started;
    },
    get receivedBytes() {
      return body.receivedBytes;
    },
    [Symbol.asyncIterator]: () => rates.pace(body)[Symbol.asyncIterator](),
  };
}

/** Returns the reply, with an object's content sent no faster than the request's limits allow. */
export function pacedReply({ access: { rates } }: Exchange, reply: Reply): Reply {
  const { body } = reply;
  if (rates === undefined || typeof body !== 'object' || body.sizeBytes === undefined) return reply;
  return { ...reply, body: { ...body, stream: rates.pace(body.stream) } };
}

class MeteredRequest implements RequestRates {
  readonly #exchange: Exchange;
  readonly #limiter: RateLimiter;
  /** The limits for which the request counts. */
  readonly #meters = new Set<Meter>();
  readonly #transfers = new Map<Meter, MeteredTransfer>();
  readonly #buckets: string[] = [];
  /** Size of the request's content, once it is known to have some. */
  #sizeBytes: number | undefined;
  #movedBytes = 0;
  /** Access is checked several times for some requests, and a refusal must hold for all of them. */
  #refusal: S3Error | undefined;
  #isSettled = false;

  constructor(exchange: Exchange, limiter: RateLimiter) {
    this.#exchange = exchange;
    this.#limiter = limiter;
    exchange.onSettled.push(() => {
      this.#isSettled = true;
      for (const transfer of this.#transfers.values()) transfer.end();
      this.#transfers.clear();
    });
  }

  /** Refuses before any metadata is read, and counts nothing: the caller may be a stranger. */
  checkBucket(name: string): void {
    const meter = this.#limiter.meterOf({ kind: 'bucket', accountId: '', name });
    if (meter?.allowsRequest() === false) throw this.#refuse(meter, 'requests');
  }

  admitCaller(caller: Caller | undefined): void {
    if (caller?.kind !== 'signed') return;
    const { accountId, displayName, principal } = caller.credential;
    // A role, or a person of a provider, is not the user that has the same name.
    if (principal === undefined || principal.kind === 'user')
      this.#join(this.#limiter.meterOf({ kind: 'user', accountId, name: displayName }));
    this.#joinAccount(accountId);
  }

  admitBucket({ name, owner }: Bucket, caller: Caller): void {
    this.throwIfRefused();
    // An upload is checked again at its end. A limit that was set meanwhile must not get all its bytes at once.
    if (this.#buckets.includes(name)) return;
    this.#buckets.push(name);
    const meter = this.#limiter.meterOf({ kind: 'bucket', accountId: owner.id, name });
    // Another account may have taken the name of a deleted bucket.
    if (meter?.limit.accountId === owner.id) this.#join(meter);
    // Otherwise a public bucket would be a way around its account's limit.
    if (caller.kind === 'anonymous') this.#joinAccount(owner.id);
  }

  throwIfRefused(): void {
    if (this.#refusal !== undefined) throw this.#refusal;
  }

  admitTransfer(sizeBytes: number): S3Error | undefined {
    if (this.#sizeBytes !== undefined || !(sizeBytes > 0)) return undefined;
    const full = [...this.#meters].find((meter) => !meter.allowsTransfer());
    if (full !== undefined) return this.#refuse(full, 'bytes');
    this.#sizeBytes = sizeBytes;
    for (const meter of this.#meters) this.#beginTransfer(meter);
    return undefined;
  }

  pace(source: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
    return { [Symbol.asyncIterator]: () => this.#paced(source[Symbol.asyncIterator]()) };
  }

  #joinAccount(accountId: string): void {
    this.#join(this.#limiter.meterOf({ kind: 'account', accountId, name: accountId }));
  }

  #join(meter: Meter | undefined): void {
    if (meter === undefined || this.#meters.has(meter)) return;
    if (!meter.allowsRequest()) throw this.#refuse(meter, 'requests');
    if (this.#sizeBytes !== undefined && !meter.allowsTransfer()) throw this.#refuse(meter, 'bytes');
    this.#beginTransfer(meter);
    meter.countRequest();
    this.#meters.add(meter);
  }

  #beginTransfer(meter: Meter): void {
    if (this.#sizeBytes === undefined || meter.limit.bytesPerSecond === undefined || this.#isSettled) return;
    const transfer = meter.beginTransfer(this.#sizeBytes);
    this.#transfers.set(meter, transfer);
    // The start of a body is read before access to the bucket is decided.
    if (this.#movedBytes > 0) transfer.take(this.#movedBytes);
  }

  #refuse({ limit }: Meter, rate: 'requests' | 'bytes'): S3Error {
    // A client that hammers one limited bucket must not use up the limit of its whole account.
    for (const meter of this.#meters) meter.requests.giveBack(1);
    this.#meters.clear();
    const { kind, accountId, name } = limit;
    this.#exchange.rateRefusal = { kind, name: kind === 'user' ? `${accountId}:${name}` : name, rate };
    const message = `The ${kind} has reached its limit of ${rate} a second. Please reduce your request rate.`;
    this.#refusal = refusals.get(message) ?? new S3Error('SlowDown', message);
    refusals.set(message, this.#refusal);
    return this.#refusal;
  }

  /** This is no generator, because one that hasn't begun wouldn't pass `return` on, and the object would stay open. */
  #paced(source: AsyncIterator<Uint8Array>): AsyncIterator<Uint8Array> {
    let chunk: Uint8Array | undefined;
    let offset = 0;
    return {
      next: async () => {
        if (chunk === undefined) {
          const result = await source.next();
          if (result.done === true) return result;
          chunk = result.value;
          offset = 0;
        }
        const whole = chunk;
        const end = Math.min(whole.length, offset + this.#pieceBytes());
        const isWhole = offset === 0 && end === whole.length;
        // Pieces are copies, because readers give the memory of a chunk back when they are done with it.
        const piece = isWhole ? whole : Buffer.from(new Uint8Array(whole.subarray(offset, end)).buffer);
        offset = end;
        if (end === whole.length) {
          chunk = undefined;
          if (!isWhole) bufferPool.sent(whole);
        }
        this.#movedBytes += piece.length;
        if (this.#transfers.size > 0) await this.#pay(piece.length);
        return { done: false, value: piece };
      },
      return: async () => {
        chunk = undefined;
        return (await source.return?.()) ?? { done: true, value: undefined };
      },
    };
  }

  #pieceBytes(): number {
    let bytes = Infinity;
    for (const meter of this.#transfers.keys()) bytes = Math.min(bytes, meter.pieceBytes);
    return bytes;
  }

  async #pay(bytes: number): Promise<void> {
    const tickets = [...this.#transfers].map(([meter, transfer]) => [meter, transfer.take(bytes)] as const);
    for (const [meter, ticket] of tickets) {
      if (meter.bytes.waitMs(ticket) === 0) continue;
      this.#exchange.wasPaced = true;
      await meter.wait(ticket, this.#exchange.signal);
    }
  }
}
