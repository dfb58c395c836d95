import type { Pool } from 'undici';
import { backoffMs } from '../../../../base/async/backoff.ts';
import { abortable } from '../../../../base/async/waiting.ts';
import { readPemFile } from '../../../../base/files/text_file.ts';
import { given } from '../../../../base/given.ts';
import { hasCode } from '../../../../base/system_errors.ts';
import { isTable } from '../../../../base/text/declaration_problems.ts';
import { messageOf } from '../../../../base/text/error_causes.ts';
import { parseJson } from '../../../../base/parsing/json.ts';
import { sleep } from '../../../../base/time/clock.ts';
import { KeyServiceError } from '../errors.ts';
import type { VaultSettings } from './settings.ts';

const deadlineMs = 5000;
/** After a call without an answer, others fail at once for this time, so that requests don't pile up. */
const pauseMs = 1000;
/** 412: a standby node hasn't caught up yet. 429: a rate limit. In both cases, Vault has done nothing. */
const retriedStatuses: ReadonlySet<number> = new Set([412, 429]);
const retryPauses = { firstMs: 100, maxMs: 1000 };
/** No retry begins later, so that the last one can end before the deadline. */
const retryWindowMs = 3000;
const connections = 16;
const maxWaitingCalls = 4096;
const maxAnswerBytes = 1024 * 1024;

export type Fields = Readonly<Record<string, unknown>>;

export interface VaultAnswer {
  readonly status: number;
  readonly body: Fields;
  /** Status and Vault's own words, for messages. */
  readonly complaint: string;
}

/** Sends requests to Vault's HTTP API. It follows no redirect, because a token is meant only for this address. */
export class VaultConnection {
  readonly #settings: VaultSettings;
  #pool: Promise<Pool> | undefined;
  #waitingCalls = 0;
  #silence: { readonly error: KeyServiceError; readonly untilMs: number } | undefined;

  constructor(settings: VaultSettings) {
    this.#settings = settings;
  }

  /**
   * Sends a POST, or a GET if there is no body. It is repeated for a few seconds while Vault asks for that.
   * @param request.secret a value of the body that must not appear in messages
   * @throws KeyServiceError if there is no answer
   */
  async send(
    path: string,
    request: { readonly token?: string; readonly body?: Fields | undefined; readonly secret?: string },
  ): Promise<VaultAnswer> {
    if (this.#silence !== undefined && performance.now() < this.#silence.untilMs) throw this.#silence.error;
    if (this.#waitingCalls >= maxWaitingCalls)
      throw new KeyServiceError('Vault is too slow: too many calls wait for it');
    const { token, body, secret = token } = request;
    const signal = AbortSignal.timeout(deadlineMs);
    const exchange = async (): Promise<VaultAnswer> => {
      const answer = await (
        await this.#openPool()
      ).request({
        path: `/v1/${path}`,
        method: body === undefined ? 'GET' : 'POST',
        headers: {
          'content-type': 'application/json',
          'user-agent': 's3d',
          'x-vault-request': 'true',
          ...given({ 'x-vault-token': token, 'x-vault-namespace': this.#settings.namespace }),
        },
        body: body === undefined ? null : JSON.stringify(body),
        signal,
      });
      return answerOf(answer.statusCode, { text: await answer.body.text(), secret });
    };
    const lastRetryMs = performance.now() + retryWindowMs;
    this.#waitingCalls++;
    try {
      for (let retries = 0; ; retries++) {
        const answer = await abortable(signal, () =>
          exchange().catch((error: unknown) => {
            // Vault may have closed an idle connection just now. Every call can be repeated.
            if (hasCode(error, 'UND_ERR_SOCKET') || hasCode(error, 'ECONNRESET')) return exchange();
            throw error;
          }),
        );
        if (!retriedStatuses.has(answer.status)) return answer;
        const waitMs = backoffMs(retries, retryPauses) * (0.5 + Math.random() / 2);
        if (performance.now() + waitMs > lastRetryMs) return answer;
        await sleep(waitMs);
      }
    } catch (cause) {
      const reason = signal.aborted ? `no answer within ${deadlineMs / 1000} s` : messageOf(cause);
      const error = new KeyServiceError(`Vault can't be reached: ${reason}`);
      this.#silence = { error, untilMs: performance.now() + pauseMs };
      throw error;
    } finally {
      this.#waitingCalls--;
    }
  }

  /** Closes the connections when the calls that are under way have ended. */
  async close(): Promise<void> {
    const [opened] = await Promise.allSettled([this.#pool]);
    if (opened.status === 'fulfilled') await opened.value?.close();
  }

  #openPool(): Promise<Pool> {
    const { origin, caFile } = this.#settings;
    const open = async (): Promise<Pool> => {
      // The library is big, and most stores have no Vault.
      const undici = await import('undici');
      const ca = caFile === undefined ? undefined : await readPemFile(caFile);
      return new undici.Pool(origin, {
        connections,
        maxResponseSize: maxAnswerBytes,
        connect: { timeout: deadlineMs, ...given({ ca }) },
      });
    };
    return (this.#pool ??= open().catch((error: unknown) => {
      this.#pool = undefined;
      throw error;
    }));
  }
}

/** Returns whether an answer says only that Vault can't serve now, and nothing about the token or the key. */
export function isTemporary({ status }: VaultAnswer): boolean {
  return status >= 500 || retriedStatuses.has(status);
}

/** Returns the fields of a JSON object, and none for any other value. */
export function fieldsOf(value: unknown): Fields {
  return isTable(value) ? value : {};
}

function answerOf(
  status: number,
  { text, secret }: { readonly text: string; readonly secret: string | undefined },
): VaultAnswer {
  let body: Fields = {};
  try {
    body = fieldsOf(parseJson(text));
  } catch {
    // A proxy may answer with a page. Callers then miss their fields, and the parser's message would quote the text.
  }
  const { errors } = body;
  const said = Array.isArray(errors) ? errors.filter((line) => typeof line === 'string').join('; ') : '';
  const words = (secret === undefined ? said : said.replaceAll(secret, '[withheld]'))
    .slice(0, 300)
    .replaceAll(/\s+/g, ' ')
    .trim();
  return { status, body, complaint: words === '' ? `status ${status}` : `${words} (status ${status})` };
}
