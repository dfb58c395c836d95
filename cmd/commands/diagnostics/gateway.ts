import { AnswerTooLongError, maxAnswerBytes, readAnswer, sendSigned } from '../../../auth/signed_call.ts';
import { adminService } from '../../../admin/http/authenticate.ts';
import { formatAddress, portOfUrl } from '../../../base/http/address.ts';
import type { HttpAnswer } from '../../../base/http/http_sender.ts';
import type { Call } from '../../cli/call.ts';
import { kindOfStatus, UsageError } from '../../../server/errors.ts';
import { failedCall } from '../client/https_call.ts';
import { AdminClient } from '../client/admin_client.ts';
import { readStoreAccess, type StoreAccess } from '../client/store_access.ts';

export type Query = Readonly<Record<string, string | number | boolean | undefined>>;

interface Request {
  readonly query?: Query;
  readonly signal?: AbortSignal;
  /** A status from 400 that is an answer and no error. */
  readonly alsoStatus?: number;
}

/** The admin listener of one gateway. Unlike `AdminClient`, it reads streams. Its errors are UsageErrors that name it. */
export class Gateway {
  readonly url: URL;
  readonly #access: StoreAccess;

  constructor(access: StoreAccess, url: string) {
    this.url = new URL(url);
    this.#access = access;
  }

  /** Returns the gateways that `-url` and `-all` select. */
  static async select(call: Call): Promise<readonly Gateway[]> {
    const access = await readStoreAccess(call, 'admin');
    const urls = call.has('all') ? await urlsOfNodes(call, access) : access.urls;
    return [...new Set(urls.map((url) => new URL(url).origin))].map((url) => new Gateway(access, url));
  }

  /** `HOST:PORT`. */
  get name(): string {
    return this.url.host;
  }

  get client(): AdminClient {
    return new AdminClient({ ...this.#access, urls: [this.url.origin] });
  }

  async json<T>(path: string, request: Request = {}): Promise<T> {
    return this.#parse(await this.#text(await this.#open(path, request))) as T;
  }

  /** Yields the lines of a stream. It reads no faster than the caller takes them. */
  async *lines<T>(path: string, request: Request): AsyncGenerator<T, void> {
    let rest = '';
    for await (const chunk of this.#chunks(await this.#open(path, request))) {
      const lines = (rest + chunk).split('\n');
      rest = lines.pop() ?? '';
      if (rest.length > maxAnswerBytes) throw failedCall(this.url, new AnswerTooLongError());
      for (const line of lines) yield this.#parse(line) as T;
    }
  }

  async #open(path: string, { query = {}, signal, alsoStatus }: Request): Promise<HttpAnswer> {
    const { url } = this;
    const search = Object.entries(query)
      .flatMap(([name, value]) => (value === undefined ? [] : [`${name}=${encodeURIComponent(value)}`]))
      .join('&');
    const target = search === '' ? path : `${path}?${search}`;
    const call = { ...this.#access, url, method: 'GET', path: target, service: adminService, signal };
    const response = await sendSigned(call).catch((error: unknown) => Promise.reject(failedCall(url, error)));
    const status = response.statusCode ?? 0;
    if (status < 400 || status === alsoStatus) return response;
    const text = await this.#text(response);
    const { message = 'the answer is not that of an admin listener' } = text.startsWith('{')
      ? (this.#parse(text) as { message?: string })
      : {};
    const hint = {
      401: `; the key is from ${this.#access.source}`,
      404: '; this gateway may run an older version',
    }[status];
    throw new UsageError(`${this.name}: ${message} (${status})${hint ?? ''}`, { kind: kindOfStatus(status) });
  }

  async *#chunks(response: HttpAnswer): AsyncGenerator<string, void> {
    try {
      // oxlint-disable-next-line s3d/decode-text -- Another s3d has written this.
      yield* response.setEncoding('utf8');
    } catch (error) {
      throw failedCall(this.url, error);
    }
  }

  #text(response: HttpAnswer): Promise<string> {
    return readAnswer(response).catch((error: unknown) => Promise.reject(failedCall(this.url, error)));
  }

  #parse(text: string): unknown {
    try {
      return JSON.parse(text);
    } catch {
      throw new UsageError(`${this.name}: the answer is not JSON; is this an admin listener?`);
    }
  }
}

/** The cluster knows the hosts of its nodes, but not the ports of their gateways. So that of the given URL is assumed. */
async function urlsOfNodes(call: Call, access: StoreAccess): Promise<readonly string[]> {
  if (access.urls.length > 1) throw call.mistake('-all takes only one -url');
  const known = new URL(access.urls[0] ?? '');
  const { nodes } = await new AdminClient(access).call('GET /nodes');
  const hosts = nodes.filter(({ membership }) => membership !== 'removed').map(({ host }) => host);
  const urls = hosts.map((host) => `${known.protocol}//${formatAddress({ host, port: portOfUrl(known) })}`);
  return urls.length === 0 ? access.urls : urls;
}

/** Answers of the gateways, and the errors of those that failed. */
export interface Answers<T> {
  readonly answers: readonly { readonly gateway: Gateway; readonly answer: T }[];
  readonly failures: readonly { readonly gateway: Gateway; readonly error: UsageError }[];
}

/** Asks all gateways at once. One that fails doesn't hide what the others say. */
export async function askEach<T>(
  gateways: readonly Gateway[],
  ask: (gateway: Gateway) => Promise<T>,
): Promise<Answers<T>> {
  const outcomes = await Promise.all(
    gateways.map(async (gateway) => {
      try {
        return { gateway, answer: await ask(gateway) };
      } catch (error) {
        if (!(error instanceof UsageError)) throw error;
        return { gateway, error };
      }
    }),
  );
  return {
    answers: outcomes.flatMap((one) => (one.error === undefined ? [one] : [])),
    failures: outcomes.flatMap((one) => (one.error === undefined ? [] : [one])),
  };
}

/**
 * Warns about the gateways that failed.
 * @throws the first error, if no gateway has answered
 */
export function reportFailures(call: Call, { answers, failures }: Answers<unknown>): void {
  const [first] = failures;
  if (first !== undefined && answers.length === 0) throw first.error;
  for (const { error } of failures) call.output.warn(error.message);
}
