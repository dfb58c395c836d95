import { randomUUID } from 'node:crypto';
import { readAnswer, sendSigned } from '../../auth/signed_call.ts';
import { given } from '../../base/given.ts';
import { parseJson } from '../../base/parsing/json.ts';
import { InvalidRequestError, UnavailableError, UnknownOutcomeError } from '../errors.ts';
import type {
  AcquireRequest,
  CallOptions,
  Claimant,
  Grant,
  Holder,
  LockApi,
  LockListRequest,
  LockPage,
  LockStatus,
} from './lock_api.ts';
import {
  errorOfAnswer,
  holderFromJson,
  statusFromJson,
  type HolderJson,
  type StatusJson,
} from './lock_json.ts';
import { checkClaimant, checkList, checkName, defaultTimeoutMs } from './lock_limits.ts';

export interface RestLocksOptions {
  /** URLs of admin listeners, or of database replicas. If one fails, the next is asked. */
  readonly urls: readonly string[];
  /** Service name for signatures: `s3d-admin` (default) for admin listeners, `s3db` for database replicas. */
  readonly service?: 's3d-admin' | 's3db';
  /** CA certificate in PEM format. Default: the authorities that Node.js trusts. */
  readonly ca?: string | Buffer | undefined;
  /** Host name in the servers' certificates, if it differs from that in the URLs. */
  readonly servername?: string | undefined;
  readonly region: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

interface Call extends Pick<AcquireRequest, 'timeoutMs' | 'waitMs' | 'signal'> {
  readonly method: 'GET' | 'POST' | 'DELETE';
  readonly path: string;
  readonly body?: object;
}

/** Client for the lock routes. Each call tries each server at most once, beginning with the last one that answered. */
export class RestLocks implements LockApi {
  readonly #options: RestLocksOptions;
  #urls: readonly URL[];

  /** @throws InvalidRequestError if there is no URL, or one that isn't HTTP or HTTPS */
  constructor(options: RestLocksOptions) {
    if (options.urls.length === 0) throw new InvalidRequestError('urls: at least one is needed');
    this.#options = options;
    this.#urls = options.urls.map((url) => {
      if (/^https?:\/\//.test(url) && URL.canParse(url)) return new URL(url);
      throw new InvalidRequestError(`a URL such as https://HOST:PORT expected, got '${url}'`);
    });
  }

  async acquire(name: string, request: AcquireRequest): Promise<Grant> {
    const { id = randomUUID(), owner, ttlMs, waitMs, keepPlace } = request;
    const body = { id, owner, ttl_ms: ttlMs, wait_ms: waitMs, keep_place: keepPlace };
    const answer = await this.#call<HolderJson & { waited_ms: number }>({
      ...request,
      method: 'POST',
      path: pathOf(name),
      body,
    });
    return { ...holderFromJson(answer), id, waitedMs: answer.waited_ms };
  }

  async renew(name: string, { token, timeoutMs }: { readonly token: number } & CallOptions): Promise<Holder> {
    return holderFromJson(
      await this.#call({ method: 'POST', path: `${pathOf(name)}/renew`, body: { token }, timeoutMs }),
    );
  }

  async release(name: string, claimant: Claimant): Promise<boolean> {
    checkClaimant(claimant);
    const path = `${pathOf(name)}?${'token' in claimant ? `token=${claimant.token}` : `id=${claimant.id}`}`;
    return (await this.#call<{ released: boolean }>({ method: 'DELETE', path })).released;
  }

  async get(name: string): Promise<LockStatus> {
    return statusFromJson(await this.#call({ method: 'GET', path: pathOf(name) }));
  }

  async list(request: LockListRequest = {}): Promise<LockPage> {
    checkList(request);
    const { limit, prefix = '', startAfter } = request;
    const query = new URLSearchParams(given({ limit: limit?.toString(), prefix, start_after: startAfter }));
    const page = await this.#call<{ locks: StatusJson[]; next: string | null }>({
      method: 'GET',
      path: `/v1/lock?${query.toString()}`,
    });
    return { locks: page.locks.map(statusFromJson), next: page.next ?? undefined };
  }

  async #call<T>(call: Call): Promise<T> {
    const failures: Error[] = [];
    for (const url of this.#urls) {
      try {
        return (await this.#send(url, call)) as T;
      } catch (error) {
        call.signal?.throwIfAborted();
        if (!(error instanceof UnavailableError || error instanceof UnknownOutcomeError)) throw error;
        failures.push(error);
        this.#urls = [...this.#urls.filter((other) => other !== url), url];
      }
    }
    const message = failures.map((error) => error.message).join('; ');
    const mayBeApplied = failures.some((error) => error instanceof UnknownOutcomeError);
    throw mayBeApplied ? new UnknownOutcomeError(message) : new UnavailableError(message);
  }

  async #send(url: URL, call: Call): Promise<unknown> {
    const { service = 's3d-admin', region, accessKeyId, secretAccessKey, ca, servername } = this.#options;
    const access = { url, service, region, accessKeyId, secretAccessKey, ca, servername };
    const { method, path, body, waitMs = 0, timeoutMs = defaultTimeoutMs } = call;
    const timeout = AbortSignal.timeout(Math.ceil(waitMs + timeoutMs));
    const signal = call.signal === undefined ? timeout : AbortSignal.any([timeout, call.signal]);
    const lost = (cause: unknown): never => {
      const { code, message } = cause as NodeJS.ErrnoException;
      const text = `${url.origin} gave no answer: ${timeout.aborted ? 'timed out' : message}`;
      throw code === 'ECONNREFUSED'
        ? new UnavailableError(text, { cause })
        : new UnknownOutcomeError(text, { cause });
    };
    const request = { ...access, method, path, body, signal, silenceMs: null, keepAlive: true };
    const response = await sendSigned(request).catch(lost);
    const answer = await readAnswer(response)
      .then((text): unknown => parseJson(text))
      .catch(lost);
    if (response.statusCode !== 200) throw errorOfAnswer(response.statusCode ?? 0, answer ?? {});
    return answer;
  }
}

function pathOf(name: string): string {
  checkName(name);
  return `/v1/lock/${name}`;
}
