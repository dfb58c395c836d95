/** A real OIDC provider, npm's oidc-provider, on loopback. */
import { generateKeyPairSync, randomUUID, type KeyObject } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type RequestListener, type ServerResponse } from 'node:http';
import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { SignJWT } from 'jose';

type Claims = Readonly<Record<string, unknown>>;

/** The part of oidc-provider that is used here. The package has no types. */
interface Provider {
  callback(): RequestListener;
  interactionDetails(
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<{ params: { scope: string } }>;
  interactionFinished(request: IncomingMessage, response: ServerResponse, result: object): Promise<void>;
  Grant: new (of: object) => { addOIDCScope(scope: string): void; save(): Promise<string> };
}

export interface OidcProviderOptions {
  /** Default: a free one. */
  readonly port?: number;
  /** Name of the host in the issuer. Default: 127.0.0.1. */
  readonly host?: string;
  /** Path of the issuer, such as `/realms/demo`. */
  readonly path?: string;
  readonly redirectUris?: readonly string[];
  /** Claims of those who can sign in, by user name, which is also their subject. The password is `password`. */
  readonly people?: Readonly<Record<string, Claims>>;
}

export class OidcProvider {
  readonly clientId = 's3d';
  readonly clientSecret = 'secret-of-the-oidc-client';
  /** Paths that were requested. */
  readonly requests: string[] = [];
  /** Answers in place of the provider while it is set. One that does nothing makes the provider hang. */
  intercept: RequestListener | undefined;
  issuer = '';
  readonly #options: OidcProviderOptions;
  readonly #server = createServer((request, response) => this.#serve(request, response));
  #keys: { readonly kid: string; readonly privateKey: KeyObject }[] = [];
  #provider!: Provider;

  private constructor(options: OidcProviderOptions) {
    this.#options = options;
  }

  static async start(options: OidcProviderOptions = {}): Promise<OidcProvider> {
    const { port = 0, host = '127.0.0.1', path = '' } = options;
    const started = new OidcProvider(options);
    await once(started.#server.listen(port, '127.0.0.1'), 'listening');
    started.issuer = `http://${host}:${(started.#server.address() as AddressInfo).port}${path}`;
    started.rotateKey();
    return started;
  }

  /** Signs with a new key from now on. The earlier ones stay published, unless they are withdrawn. */
  rotateKey({ withdraws = false } = {}): void {
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
    this.#keys = [{ kid: randomUUID(), privateKey }, ...(withdraws ? [] : this.#keys)];
    const { people = {}, redirectUris = ['http://127.0.0.1/callback'], path = '' } = this.#options;
    const library = createRequire(import.meta.url)('oidc-provider') as {
      default: new (issuer: string, configuration: object) => Provider;
    };
    this.#provider = new library.default(this.issuer, {
      clients: [{ client_id: this.clientId, client_secret: this.clientSecret, redirect_uris: redirectUris }],
      jwks: {
        keys: this.#keys.map((key) => ({ ...key.privateKey.export({ format: 'jwk' }), kid: key.kid })),
      },
      cookies: { keys: ['key-of-the-cookies'] },
      pkce: { required: () => true },
      claims: {
        email: ['email'],
        profile: ['preferred_username', ...Object.values(people).flatMap(Object.keys)],
      },
      features: { devInteractions: { enabled: false } },
      interactions: { url: (_: unknown, { uid }: { uid: string }) => `${path}/login/${uid}` },
      ttl: { AccessToken: 600, Grant: 600, IdToken: 600, Interaction: 600, Session: 600 },
      findAccount: (_: unknown, sub: string) => ({
        accountId: sub,
        claims: () => ({ preferred_username: sub, ...people[sub], sub }),
      }),
    });
  }

  /** Returns a token with the current key. By default it is for the client, about `ann`, and valid for an hour. */
  token(claims: Claims = {}): Promise<string> {
    const { kid, privateKey } = this.#keys[0]!;
    const iat = Math.floor(Date.now() / 1000);
    return new SignJWT({ iss: this.issuer, aud: this.clientId, sub: 'ann', iat, exp: iat + 3600, ...claims })
      .setProtectedHeader({ alg: 'RS256', kid })
      .sign(privateKey);
  }

  /** Signs in as a browser does, and returns the address to which the provider sends it back. */
  async signIn(authorizationUrl: string, username: string): Promise<URL> {
    const cookies = new Map<string, string>();
    let url = new URL(authorizationUrl);
    for (let step = 0; step < 10; step++) {
      if (url.origin !== new URL(this.issuer).origin) return url;
      const form = { method: 'POST', body: new URLSearchParams({ username, password: 'password' }) };
      const answer = await fetch(url, {
        redirect: 'manual',
        headers: { cookie: [...cookies.values()].join('; ') },
        ...(url.pathname.includes('/login/') ? form : {}),
      });
      for (const [pair = ''] of answer.headers.getSetCookie().map((cookie) => cookie.split(';')))
        cookies.set(pair.split('=')[0]!, pair);
      const [location, body] = [answer.headers.get('location'), await answer.text()];
      if (location === null) throw new Error(`${url.pathname} answers ${answer.status}: ${body}`);
      url = new URL(location, url);
    }
    throw new Error('the provider keeps redirecting');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  #serve(request: IncomingMessage, response: ServerResponse): void {
    const { path = '' } = this.#options;
    const url = request.url ?? '';
    this.requests.push(url.split('?')[0]!);
    if (this.intercept !== undefined) this.intercept(request, response);
    else if (!url.startsWith(`${path}/`)) response.writeHead(404).end();
    else if (url.startsWith(`${path}/login/`))
      this.#login(request, response).catch((error: unknown) => response.writeHead(400).end(String(error)));
    else
      this.#provider.callback()(
        Object.assign(request, { originalUrl: url, url: url.slice(path.length) }),
        response,
      );
  }

  async #login(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { params } = await this.#provider.interactionDetails(request, response);
    const form = new URLSearchParams(await text(request));
    const accountId = form.get('username') ?? '';
    if (this.#options.people?.[accountId] === undefined || form.get('password') !== 'password') {
      response.writeHead(200, { 'content-type': 'text/html' }).end(`<!doctype html><title>Sign in</title>
        <form method="post"><label>User name <input name="username"></label>
        <label>Password <input name="password" type="password"></label><button>Sign in</button></form>`);
      return;
    }
    const grant = new this.#provider.Grant({ accountId, clientId: this.clientId });
    grant.addOIDCScope(params.scope);
    const result = { login: { accountId }, consent: { grantId: await grant.save() } };
    await this.#provider.interactionFinished(request, response, result);
  }
}
