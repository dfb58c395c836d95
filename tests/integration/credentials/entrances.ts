/** A gateway in process with all its entrances: S3, IAM, STS, the admin API and the console. Its clock stands still. */
import { accountId, consoleGateway, password } from '../../../admin/console/testing/console_gateway.ts';
import { administrators } from '../../../admin/http/authenticate.ts';
import { serveAdmin } from '../../../admin/server.ts';
import { algorithm, scopeText, sha256Hex, signHex, signingKeyFor } from '../../../auth/signature.ts';
import { dialects } from '../../../base/dialect/dialect.ts';
import { LoginThrottle } from '../../../base/http/login_throttle.ts';
import { freePorts } from '../../../base/testing/free_ports.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { refreshLastingKeys } from '../../../iam/login/lasting_keys.ts';
import { guessChecker } from '../../../iam/login/password_guesses.ts';
import { noRights, oidcOptions, testProviders } from '../../../iam/providers/testing/providers.ts';
import type { DirectoryChange } from '../../../iam/store/directory.ts';
import { holderName } from '../../../iam/store/people.ts';
import { allow, document, inline, type Keys } from '../../../iam/sts/testing/gateway.ts';
import { memoryDirectory, testActor } from '../../../iam/testing/memory_directory.ts';
import { presignedUrl, signedHeaders } from '../../../s3/client/signing.ts';
import { createHarness, region, textOf } from '../../../s3/testing/harness.ts';
import { openRecordedBackend } from '../../../s3/testing/recorded_backend.ts';
import { openQueryApi } from '../../../server/gateway/query_api.ts';
import type { OidcProvider } from '../../harness/oidc_provider.ts';

export { accountId, password };
type Fields = Readonly<Record<string, string>>;
/** Keys that sign requests, or the headers of a session of the console. */
export type Caller = { readonly keys: Keys } | { readonly session: Fields };

export interface Answer {
  readonly ok: boolean;
  readonly status: number;
  readonly text: string;
}

export const roleNames = ['red', 'blue'];
export const readerArn = `arn:aws:iam::${accountId}:policy/reader`;
export const reading = document(allow(['s3:GetObject', 'sts:*']));

export function roleFields(name: string): Fields {
  return { RoleArn: `arn:aws:iam::${accountId}:role/${name}`, RoleSessionName: 'job' };
}

/** Returns the temporary credentials in an answer of STS. */
export function issued({ ok, text }: Answer): { readonly keys: Keys } {
  if (!ok) throw new Error(text);
  const field = (name: string): string => textOf(text, name) ?? '';
  const temporary = { token: field('SessionToken') };
  return {
    keys: { accessKeyId: field('AccessKeyId'), secretAccessKey: field('SecretAccessKey'), temporary },
  };
}

/** Returns the key in an answer of `POST /console/keys`. */
export function madeKey({ text }: Answer): { readonly keys: Keys } {
  const key = JSON.parse(text) as Record<'access_key_id' | 'secret_access_key', string>;
  return { keys: { accessKeyId: key.access_key_id, secretAccessKey: key.secret_access_key } };
}

/** Only a refusal of the caller counts as one, so that a wrong request of a test can't pass for it. */
async function answerOf(sent: Promise<Response>): Promise<Answer> {
  const response = await sent;
  const { ok, status } = response;
  const text = await response.text();
  const isRefusal =
    /AccessDenied|Invalid(?:AccessKeyId|ClientTokenId|Session)|SignatureDoesNotMatch|ExpiredToken|Throttling|PasswordPolicy/;
  if (!ok && !isRefusal.test(text)) throw new Error(`status ${status}: ${text}`);
  return { ok, status, text };
}

/**
 * The users `ann` and `boss`, who is an administrator, the roles, and the person `sue` of the providers `corp` and `ldap`
 * may do everything. Tokens of OIDC are real; LDAP and the console's redirects to the provider are stand-ins.
 */
export async function openEntrances(idp: OidcProvider) {
  const parts = consoleGateway();
  const { world, directory, credentials, log, state } = parts;
  const { clock, passwords, providers: ldap } = parts.console!;
  const logger = { ...quietLogger, warn: (fields: object) => void log.push(fields) };
  const loginThrottle = new LoginThrottle(clock);
  const rules = [{ ...noRights, claim: 'sub', value: '*', groups: ['staff'] }];
  const { providers, clock: providerClock } = testProviders({
    directory,
    oidc: [oidcOptions(idp.issuer, { name: 'corp', rules })],
    onSignIn: (identity) => refreshLastingKeys(directory, { accountId, identity }),
  });
  world.providers.add('ldap');
  const backend = await openRecordedBackend(region);
  const checkGuess = guessChecker({ passwords, throttle: loginThrottle });
  const settings = { dialect: dialects.aws };
  const queryApi = openQueryApi({ config: { region }, settings, clock, logger } as never, {
    identities: { ...parts, providers, passwords, loginThrottle, checkGuess },
    ldap,
    backend,
  });
  const s3 = createHarness({ backend, credentials, clock, queryApi });
  world.s3App = s3.app;
  const [port] = await freePorts(1);
  const host = `127.0.0.1:${port}`;
  // The routes that these tests call need no other options.
  const admin = await serveAdmin({
    ...{ ...parts, host: '127.0.0.1', port, region, logger, backend, s3: s3.app, view: {} },
    // Revoked keys count as wrong secrets. A wait would hide the answers to the next ones.
    loginThrottle: Object.assign(new LoginThrottle(clock), { waitMs: () => 0 }),
    authenticate: administrators({ credentials, region, clock }),
  } as never);

  const signer = (credential: Keys) => ({ credential, region, nowMs: clock() });
  const sue = (provider: string) => ({
    ...world.person,
    provider,
    subject: 'sue',
    policies: [],
    groups: ['staff'],
  });

  function toAdmin(line: string, headers: Fields, body?: string): Promise<Response> {
    const [method = '', target = ''] = line.split(' ');
    return fetch(`http://${host}${target}`, { method, headers, body: body ?? null });
  }

  function send(as: Caller | undefined, line: string, { body = '', service = 's3' } = {}): Promise<Answer> {
    const [method = '', target = ''] = line.split(' ');
    const type: Fields = service === 's3' ? {} : { 'content-type': 'application/x-www-form-urlencoded' };
    if (as !== undefined && 'session' in as) {
      const route = `${method} /console/${service}?target=${target}`;
      return answerOf(toAdmin(route, { ...as.session, ...type }, body === '' ? undefined : body));
    }
    const plain = { host: 's3.test', 'x-amz-content-sha256': sha256Hex(body), ...type };
    const headers = as
      ? signedHeaders({ method, target, headers: plain }, { ...signer(as.keys), service })
      : type;
    return answerOf(s3.send({ method, target, body, headers, as: null }));
  }

  const query =
    (service: string) =>
    (as: Caller | undefined, Action: string, fields: Fields = {}): Promise<Answer> =>
      send(as, 'POST /', { service, body: new URLSearchParams({ Action, ...fields }).toString() });

  const post = (as: Caller | undefined, path: string, body: object): Promise<Answer> =>
    answerOf(toAdmin(`POST /console${path}`, as && 'session' in as ? as.session : {}, JSON.stringify(body)));

  async function signIn(login: object): Promise<{ readonly session: Fields }> {
    const { status, json, session } = await parts.signIn(login);
    if (status !== 200) throw new Error(JSON.stringify(json));
    return { session };
  }

  const all = inline(allow('*'));
  const providerName = idp.issuer.replace('http://', '');
  await parts.addUser('ann', all);
  await parts.addUser('boss', { ...all, admin: true });
  const keys = await directory.change(testActor, async (change) => {
    const Federated = `arn:aws:iam::${accountId}:oidc-provider/${providerName}`;
    const trustPolicy = document({
      Effect: 'Allow',
      Action: 'sts:*',
      Principal: { AWS: accountId, Federated },
    });
    for (const name of roleNames)
      await change.create({ kind: 'role', accountId, name }, { ...all, trustPolicy });
    await change.create({ kind: 'group', accountId, name: 'staff' }, all);
    await change.create(
      { kind: 'provider', accountId, name: providerName },
      { url: idp.issuer, clientIds: ['app'] },
    );
    await change.create(
      { kind: 'policy', accountId, name: 'reader' },
      { lastVersion: 1, defaultVersion: 1, versions: [{ number: 1, document: reading, createdMs: 0 }] },
    );
    const addKey = async (name: string): Promise<Keys> => {
      const { pair, key } = change.makeKey();
      await change.update({ kind: 'user', accountId, name }, () => ({ keys: [key] }));
      return pair;
    };
    return { ann: await addKey('ann'), boss: await addKey('boss') };
  });
  await send({ keys: keys.boss }, 'PUT /data');
  await send({ keys: keys.boss }, 'PUT /data/a', { body: 'text' });

  const other = memoryDirectory({ state, clock });
  /** Acts through another gateway, so this one learns of it only when its caches expire. */
  const change = <T>(work: (change: DirectoryChange) => Promise<T>): Promise<T> =>
    other.directory.change(testActor, work);
  const holderOf = (provider: string) => holderName({ accountId, identity: sue(provider) });

  return {
    ...{ world, log, directory, passwords, keys, providerName, send, post, signIn, change, holderOf },
    iam: query('iam'),
    sts: query('sts'),
    presign: (as: Keys): string =>
      presignedUrl(new URL('https://s3.test/data/a'), { ...signer(as), expiresSeconds: 604_800 }),
    follow: (link: string): Promise<Answer> => send(undefined, `GET /data/a${new URL(link).search}`),
    signOut: (session: Fields): Promise<Answer> => answerOf(toAdmin('DELETE /console/session', session)),

    async lockOut(provider: string): Promise<void> {
      const name = holderOf(provider);
      await change(async (one) => {
        if ((await one.find(name)) === undefined) await one.create(name, { external: sue(provider) });
        await one.update(name, () => ({ disabled: true }));
      });
    },

    listUsersAsAdmin(as: Caller): Promise<Answer> {
      const request = { method: 'GET', target: '/users', headers: { host } };
      const headers =
        'session' in as ? as.session : signedHeaders(request, { ...signer(as.keys), service: 's3d-admin' });
      return answerOf(toAdmin('GET /users', headers));
    },

    async postForm(as: Keys): Promise<Answer> {
      const date = new Date(clock()).toISOString().replace(/[-:]|\.\d+/g, '');
      const scope = { date: date.slice(0, 8), region, service: 's3' };
      const fields = Object.entries({
        key: 'form',
        'x-amz-algorithm': algorithm,
        'x-amz-date': date,
        'x-amz-credential': `${as.accessKeyId}/${scopeText(scope)}`,
        ...(as.temporary && { 'x-amz-security-token': as.temporary.token }),
      });
      const conditions = [{ bucket: 'data' }, ...fields.map(([name, value]) => ({ [name]: value }))];
      const policy = btoa(JSON.stringify({ expiration: '2099-01-01T00:00:00Z', conditions }));
      const form = new FormData();
      for (const [name, value] of fields) form.set(name, value);
      form.set('policy', policy);
      form.set('x-amz-signature', signHex(signingKeyFor(as, scope), policy));
      form.set('file', new Blob(['text']));
      const encoded = new Response(form);
      const headers = Object.fromEntries(encoded.headers);
      return answerOf(
        s3.send({ method: 'POST', target: '/data', headers, body: await encoded.text(), as: null }),
      );
    },

    async webIdentity(fields: Fields = {}, aud = 's3d'): Promise<Answer> {
      const WebIdentityToken = await idp.token({ sub: 'sue', aud, iat: providerClock.nowMs() / 1000 });
      return query('sts')(undefined, 'AssumeRoleWithWebIdentity', { WebIdentityToken, ...fields });
    },

    ldapIdentity(LDAPPassword = password): Promise<Answer> {
      world.person = sue('ldap');
      return query('sts')(undefined, 'AssumeRoleWithLDAPIdentity', { LDAPUsername: 'sue', LDAPPassword });
    },

    async signInAt(provider: string): Promise<Caller> {
      world.person = sue(provider);
      if (provider === 'ldap') return signIn({ ldap_name: 'sue', password });
      const { json } = await parts.call('POST /login', {}, { provider, origin: 'https://console.example' });
      return signIn({ flow: json['flow'], query: '' });
    },

    [Symbol.asyncDispose]: (): Promise<void> => admin.close(),
  };
}

export type Entrances = Awaited<ReturnType<typeof openEntrances>>;
