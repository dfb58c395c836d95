import { resolve } from 'node:path';
import type { Dispatcher } from 'undici';
import { readAuthorities } from '../files/authorities.ts';
import { readPemFile } from '../files/text_file.ts';
import { given } from '../given.ts';

/** The keys of a webhook in the config. */
export interface WebhookOptions {
  readonly name: string;
  /** URL with http or https. */
  readonly url: string;
  /** Value of the Authorization header. */
  readonly authorization?: string | undefined;
  readonly ca_file?: string | undefined;
  readonly client_cert_file?: string | undefined;
  readonly client_key_file?: string | undefined;
}

/** A webhook has answered with a status other than 2xx. */
export class WebhookStatusError extends Error {
  readonly status: number;

  constructor(name: string, status: number) {
    super(`the webhook ${name} answered ${status}`);
    this.status = status;
  }
}

/** Posts JSON to an HTTP server. Redirects are not followed, because the Authorization header is meant only for this server. */
export class Webhook {
  readonly #options: WebhookOptions;
  readonly #basePath: string;
  #agent: Promise<Dispatcher | undefined> | undefined;

  /** @param basePath the folder that relative paths belong to */
  constructor(options: WebhookOptions, basePath: string) {
    this.#options = options;
    this.#basePath = basePath;
  }

  /** @throws unless the answer has a 2xx status */
  async post(
    body: string,
    { headers, signal }: { readonly headers: Record<string, string>; readonly signal: AbortSignal },
  ): Promise<void> {
    const { name, url, authorization } = this.#options;
    // The library is big, and most gateways deliver nothing.
    const { request } = await import('undici');
    let status: number;
    try {
      const answer = await request(url, {
        method: 'POST',
        headers: {
          'content-type': 'application/json',
          'user-agent': 's3d',
          ...headers,
          ...given({ authorization }),
        },
        body,
        signal,
        ...given({ dispatcher: await (this.#agent ??= this.#openAgent()) }),
      });
      await answer.body.dump({ limit: 64 * 1024 });
      status = answer.statusCode;
    } catch (error) {
      // The certificates may have been renewed. Idle connections of the old agent close by themselves.
      this.#agent = undefined;
      throw error;
    }
    if (status < 200 || status > 299) throw new WebhookStatusError(name, status);
  }

  async #openAgent(): Promise<Dispatcher | undefined> {
    const { ca_file: ca, client_cert_file: cert, client_key_file: key } = this.#options;
    if ((ca ?? cert ?? key) === undefined) return undefined;
    const { Agent } = await import('undici');
    const connect = given({
      ca: ca && (await readAuthorities(resolve(this.#basePath, ca))),
      cert: cert && (await readPemFile(resolve(this.#basePath, cert))),
      key: key && (await readPemFile(resolve(this.#basePath, key))),
    });
    return new Agent({ connect });
  }
}
