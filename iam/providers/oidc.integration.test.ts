import { createPublicKey } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import type { RequestListener } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { decodeJwt, decodeProtectedHeader, SignJWT, UnsecuredJWT, type JWK } from 'jose';
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { createAuthority, issueCertificate } from '../../server/certificates/authority.ts';
import { OidcProvider } from '../../tests/harness/oidc_provider.ts';
import { providerTimeoutMs } from './bounded_fetch.ts';
import type { OidcOptions } from './options.ts';
import { maxAgeMs, minPauseMs } from './remote_document.ts';
import {
  accountId,
  noRights,
  oidcOptions,
  outcomeOf,
  smallDirectory,
  testProviders,
} from './testing/providers.ts';

const redirectUri = 'https://127.0.0.1/console/callback';
let idp: OidcProvider;
let other: OidcProvider;
let folder: string;

beforeAll(async () => {
  const people = { ann: { groups: ['analysts'] }, eve: { groups: ['canteen'] } };
  idp = await OidcProvider.start({ path: '/realms/demo', redirectUris: [redirectUri], people });
  other = await OidcProvider.start();
  folder = await mkdtemp(join(tmpdir(), 's3d-oidc-'));
});
beforeEach(() => {
  idp.intercept = undefined;
  idp.requests.length = other.requests.length = 0;
});
afterAll(async () => {
  await Promise.all([
    idp[Symbol.asyncDispose](),
    other[Symbol.asyncDispose](),
    rm(folder, { recursive: true }),
  ]);
});

function open(more: Partial<OidcOptions> = {}) {
  const opened = testProviders({ oidc: [oidcOptions(idp.issuer, more)] });
  const verify = async (token: string | Promise<string>) =>
    outcomeOf(opened.providers.verifyToken(await token));
  return { ...opened, verify };
}

const keysOf = async ({ issuer }: OidcProvider) =>
  (await (await fetch(`${issuer}/jwks`)).json()) as { keys: JWK[] };
const keyLoads = (): number => idp.requests.filter((path) => path.endsWith('/jwks')).length;
const json =
  (value: unknown): RequestListener =>
  (_, response) =>
    response.end(JSON.stringify(value));

describe('tokens', () => {
  test('refuses all but a current token of the issuer for the audience', async () => {
    const { verify, clock } = open();
    const nowS = clock.nowMs() / 1000;
    const good = await idp.token();
    const [head, , signature] = good.split('.');
    const publicKey = createPublicKey({ key: (await keysOf(idp)).keys[0]!, format: 'jwk' });
    const refused = {
      altered: `${head}.${(await idp.token({ sub: 'bob' })).split('.')[1]}.${signature}`,
      foreignIssuer: other.token(),
      foreignKey: other.token({ iss: idp.issuer }),
      wrongAudience: idp.token({ aud: 'other', azp: 's3d' }),
      noAudience: idp.token({ aud: undefined }),
      noExpiry: idp.token({ exp: undefined }),
      noSubject: idp.token({ sub: undefined }),
      notYet: idp.token({ nbf: nowS + 120 }),
      logout: idp.token({ events: {} }),
      algNone: new UnsecuredJWT(decodeJwt(good)).encode(),
      publicKeyAsSecret: new SignJWT(decodeJwt(good))
        .setProtectedHeader({ ...decodeProtectedHeader(good), alg: 'HS256' })
        .sign(Buffer.from(publicKey.export({ type: 'spki', format: 'pem' }))),
      tooLong: idp.token({ padding: 'x'.repeat(20_000) }),
      opaque: 'abcdef',
    };
    for (const [name, token] of Object.entries(refused))
      expect(await verify(token), name).toBe('InvalidToken');
    for (const exp of [nowS, nowS - 3600]) expect(await verify(idp.token({ exp }))).toBe('ExpiredToken');
    expect(await verify(good)).toBe('accepted');
    expect(await verify(idp.token({ aud: ['other', 's3d'], nbf: nowS + 30 }))).toBe('accepted');
    expect(other.requests).toEqual([]);
  });

  test('follows a rotation, and unknown keys cause a bounded number of requests', async () => {
    const { verify, clock } = open();
    const old = await idp.token();
    expect(await verify(old)).toBe('accepted');
    idp.rotateKey({ withdraws: false });
    await clock.advance(minPauseMs);
    expect([await verify(idp.token()), await verify(old)]).toEqual(['accepted', 'accepted']);
    for (let count = 0; count < 5; count++)
      expect(await verify(other.token({ iss: idp.issuer }))).toBe('InvalidToken');
    expect(keyLoads()).toBe(2);
    idp.rotateKey({ withdraws: true });
    await clock.advance(maxAgeMs);
    expect([await verify(old), await verify(idp.token())]).toEqual(['InvalidToken', 'accepted']);
  });

  test('known keys and other providers work while a provider hangs', async () => {
    const oidc = [
      oidcOptions(idp.issuer, { jwksUrl: `${idp.issuer}/jwks` }),
      oidcOptions(other.issuer, { name: 'other' }),
    ];
    const { providers, clock, warnings } = testProviders({ oidc });
    const [known, unknown] = [await idp.token(), await other.token({ iss: idp.issuer })];
    await providers.verifyToken(known);
    idp.intercept = () => undefined;
    await clock.advance(minPauseMs);
    const waiting = Array.from({ length: 65 }, () => outcomeOf(providers.verifyToken(unknown)));
    expect(await Promise.race(waiting)).toBe('Unavailable');
    await expect.poll(keyLoads).toBe(2);
    await providers.verifyToken(known);
    await providers.verifyToken(await other.token());
    await clock.advance(providerTimeoutMs);
    expect(new Set(await Promise.all(waiting))).toEqual(new Set(['Unavailable']));
    expect(warnings).toEqual([expect.stringContaining('did not answer')]);
    await clock.advance(10 * maxAgeMs);
    await providers.verifyToken(known);
  });

  test.each<[string, RequestListener]>([
    ['status 302', (_, response) => response.writeHead(302, { location: `${other.issuer}/jwks` }).end()],
    ['more than 262144 bytes', json({ padding: 'x'.repeat(300_000) })],
    [
      'another issuer',
      (...call) => json({ issuer: other.issuer, jwks_uri: `${other.issuer}/jwks` })(...call),
    ],
    ['no jwks_uri', (...call) => json({ issuer: idp.issuer })(...call)],
  ])('only the log tells that discovery ends with %s', async (reason, answer) => {
    const { providers, warnings } = open();
    idp.intercept = answer;
    await expect(providers.verifyToken(await idp.token())).rejects.toThrow(
      /^the identity provider can't be used now; [^\d]*$/,
    );
    expect(warnings.join()).toContain(reason);
    expect(other.requests).toEqual([]);
  });

  test('reads keys from a file, without the issuer', async () => {
    const jwksFile = join(folder, 'keys.json');
    await writeFile(jwksFile, JSON.stringify(await keysOf(other)));
    expect(await open({ jwksFile }).verify(other.token({ iss: idp.issuer }))).toBe('accepted');
    expect(idp.requests).toEqual([]);
  });

  test('uses a private CA, and sends the bearer token only to the addresses of the config', async () => {
    const authority = await createAuthority({ clusterId: 'oidc', nowMs: Date.now() });
    const pair = await issueCertificate(authority, { names: ['127.0.0.1'], nowMs: Date.now() });
    const caFile = join(folder, 'ca.pem');
    await writeFile(caFile, authority.certificatePem);
    const seen: unknown[] = [];
    const server = createServer(
      { cert: pair.certificatePem, key: pair.privateKeyPem },
      (request, response) => {
        seen.push(request.headers.authorization);
        json({ issuer, jwks_uri: `${idp.issuer}/jwks` })(request, response);
      },
    );
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    const issuer = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const keys = await keysOf(idp);
    idp.intercept = (request, response) => {
      seen.push(request.headers.authorization);
      if (request.headers.accept?.includes('application/jwk-set+json') === true)
        json(keys)(request, response);
      else response.writeHead(406).end();
    };
    const options = { issuer, bearerToken: () => Promise.resolve('pod') };
    const token = await idp.token({ iss: issuer });
    expect(await open(options).verify(token)).toBe('Unavailable');
    expect(await open({ ...options, caFile }).verify(token)).toBe('accepted');
    expect(await open({ ...options, jwksUrl: `${idp.issuer}/jwks` }).verify(token)).toBe('accepted');
    expect(seen).toEqual(['Bearer pod', undefined, 'Bearer pod']);
  });
});

describe('providers of the IAM API', () => {
  test("can't make a gateway connect to a private address", async () => {
    const { port } = new URL(idp.issuer);
    for (const iss of [
      idp.issuer,
      ...['127.0.0.1', 'localhost', '[::ffff:127.0.0.1]'].map((host) => `https://${host}:${port}`),
    ]) {
      const { providers, warnings } = testProviders({ directory: smallDirectory([iss]) });
      expect(
        await outcomeOf(providers.verifyFederated(await idp.token({ iss, aud: 'app' }), accountId)),
      ).toBe('Unavailable');
      expect(warnings.join()).toContain('not public');
    }
    expect(idp.requests).toEqual([]);
  });

  test('are reached as the config says, and serve only their own account and clients', async () => {
    const oidc = [oidcOptions(idp.issuer, { accountId: 'another' })];
    const { providers } = testProviders({ oidc, directory: smallDirectory([idp.issuer]) });
    const name = idp.issuer.replace('http://', '');
    const token = await idp.token({ aud: 'app' });
    expect(await providers.verifyFederated(token, accountId)).toMatchObject({
      providerArn: `arn:aws:iam::${accountId}:oidc-provider/${name}`,
      context: { [`${name}:sub`]: ['ann'], [`${name}:aud`]: ['app'] },
    });
    for (const account of ['another', 'third'])
      expect(await outcomeOf(providers.verifyFederated(token, account))).toBe('InvalidToken');
    expect(await outcomeOf(providers.verifyFederated(await idp.token(), accountId))).toBe('InvalidToken');
    expect(await outcomeOf(providers.verifyToken(token))).toBe('InvalidToken');
  });
});

describe('the code flow', () => {
  /** Each call stands for another gateway. */
  const gateway = (secret = idp.clientSecret) =>
    open({
      client: { id: idp.clientId, secret: () => Promise.resolve(secret), scopes: ['profile'] },
      rules: [{ ...noRights, claim: 'groups', value: 'analysts', groups: ['staff'] }],
    });
  async function begin(name = 'ann') {
    const { url, pending } = await gateway().providers.beginLogin('company', redirectUri);
    return { pending, query: (await idp.signIn(url, name)).searchParams };
  }

  test('is finished by another gateway, once, with the claims of the userinfo endpoint', async () => {
    const { pending, query } = await begin();
    const { providers } = gateway();
    expect(providers.choices()).toEqual([{ kind: 'oidc', name: 'company', label: 'Company' }]);
    expect((await providers.finishLogin(pending, query)).identity).toMatchObject({
      displayName: 'ann',
      groups: ['staff'],
    });
    expect(await outcomeOf(providers.finishLogin(pending, query))).toBe('InvalidToken');
  });

  test.each(['state', 'nonce', 'verifier'])('fails with another %s', async (field) => {
    const { pending, query } = await begin();
    const login = gateway().providers.finishLogin({ ...pending, [field]: 'x'.repeat(43) }, query);
    await expect(login).rejects.toMatchObject({ name: 'ProviderError' });
  });

  /** Finishes a login at a provider that answers with an ID token of these claims, and this access token. */
  async function finishWith(claims: object, accessToken = 'opaque') {
    const { providers } = open({
      client: { id: idp.clientId, scopes: [] },
      rules: [
        { ...noRights, claim: 'sub', value: '*', policies: ['read'] },
        { ...noRights, claim: 'realm_access.roles', value: 'ops', admin: true },
      ],
    });
    idp.intercept = undefined;
    await providers.verifyToken(await idp.token());
    const { pending } = await providers.beginLogin('company', redirectUri);
    const idToken = await idp.token({ nonce: pending.nonce, ...claims });
    idp.intercept = json({ sub: 'ann', token_type: 'Bearer', id_token: idToken, access_token: accessToken });
    const query = new URLSearchParams({ code: 'code', state: pending.state, iss: idp.issuer });
    return (await providers.finishLogin(pending, query)).identity;
  }

  test.each([['s3d'], [['s3d', 'wiki']]])(
    'refuses a token for %j that another client got, unlike STS',
    async (aud) => {
      expect(await open().verify(idp.token({ aud, azp: 'wiki' }))).toBe('accepted');
      expect(await outcomeOf(finishWith({ aud, azp: 's3d' }))).toBe('accepted');
      await expect(finishWith({ aud, azp: 'wiki' })).rejects.toThrow("'azp' names another client");
    },
  );

  test('takes roles from a signed access token of the same issuer, person and client', async () => {
    const claims = { aud: 'account', azp: 's3d', realm_access: { roles: ['ops'] } };
    const token = await idp.token(claims);
    expect((await finishWith({}, token)).admin).toBe(true);
    expect((await finishWith({ realm_access: { roles: [] } }, token)).admin).toBe(false);
    for (const wrong of [{ sub: 'bob' }, { azp: 'wiki' }, { azp: undefined }, { iss: other.issuer }])
      expect((await finishWith({}, await idp.token({ ...claims, ...wrong }))).admin).toBe(false);
    expect((await finishWith({}, await other.token({ ...claims, iss: idp.issuer }))).admin).toBe(false);
  });

  test('tells a person without rights from a wrong client secret', async () => {
    const { pending, query } = await begin('eve');
    const { providers, warnings } = gateway('outdated');
    expect(await outcomeOf(providers.finishLogin(pending, query))).toBe('Unavailable');
    expect(warnings.join()).toContain('invalid_client');
    await expect(gateway().providers.finishLogin(pending, query)).rejects.toThrow(
      "claim 'groups': 'canteen'",
    );
  });
});
