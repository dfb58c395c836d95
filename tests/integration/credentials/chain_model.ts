/** The ways to get a credential, each with what the manual promises about its result. */
import type { Random } from '../../sim/random.ts';
import {
  issued,
  madeKey,
  password,
  readerArn,
  reading,
  roleFields,
  roleNames,
  type Answer,
  type Caller,
  type Entrances,
} from './entrances.ts';

export const hourMs = 3600_000;

/** A credential, with what the model knows about it. */
export interface Link {
  /** The steps that made it. */
  readonly path: string;
  readonly as: Caller | { readonly url: string };
  /** It ends with each of these, such as `user ann` or `role red`. */
  readonly needs: readonly string[];
  /** The user, group or role whose policies it has. */
  readonly holder: string;
  readonly expiresMs: number;
  /** The value of `aws:TokenIssueTime`. Lasting keys have none. */
  readonly issuedMs: number | undefined;
  /** End of a session of the console. What the session has made doesn't depend on it. */
  readonly sessionEndMs?: number;
  readonly mayWrite: boolean;
  readonly mayCallIam: boolean;
  readonly isAdmin: boolean;
}

/** Returns a credential of each kind that isn't derived from another. */
export async function firstLinks(gateway: Entrances): Promise<Link[]> {
  const { nowMs } = gateway.world;
  const full = { mayWrite: true, mayCallIam: true, isAdmin: false };
  const token = { ...full, issuedMs: nowMs, expiresMs: nowMs + hourMs };
  const login = { ...token, expiresMs: nowMs + 12 * hourMs };
  const links: Link[] = [];
  for (const [name, keys] of Object.entries(gateway.keys)) {
    const user = { holder: name, isAdmin: name === 'boss' };
    links.push(
      {
        ...full,
        ...user,
        path: `key of ${name}`,
        as: { keys },
        needs: [`user ${name}`, `key ${keys.accessKeyId}`],
        issuedMs: undefined,
        expiresMs: Infinity,
      },
      {
        ...login,
        ...user,
        path: `password of ${name}`,
        as: await gateway.signIn({ user_name: name, password }),
        needs: [`user ${name}`, `password ${name}`],
      },
    );
  }
  for (const provider of ['corp', 'ldap']) {
    const person = { holder: 'staff', needs: [`provider ${provider}`, `person ${provider}`] };
    const as = issued(await (provider === 'ldap' ? gateway.ldapIdentity() : gateway.webIdentity()));
    links.push(
      { ...token, ...person, path: `STS by ${provider}`, as },
      { ...login, ...person, path: `console by ${provider}`, as: await gateway.signInAt(provider) },
    );
  }
  const audiences = { s3d: ['provider corp', 'person corp'], app: ['registered provider'] };
  for (const [audience, needs] of Object.entries(audiences)) {
    const as = issued(await gateway.webIdentity(roleFields('red'), audience));
    links.push({
      ...token,
      path: `role red by a token for ${audience}`,
      as,
      holder: 'red',
      needs: [...needs, 'role red'],
    });
  }
  return links;
}

interface Step {
  readonly gateway: Entrances;
  readonly random: Random;
  readonly from: Link;
  readonly as: Caller;
}

/** What differs from the source, with the name of the step as `path`. Undefined if the gateway refuses. */
type Derived = Promise<(Partial<Link> & Pick<Link, 'path' | 'as'>) | undefined>;

async function getSessionToken({ gateway, from, as }: Step): Derived {
  const { nowMs } = gateway.world;
  const answer = await gateway.sts(as, 'GetSessionToken');
  if (!answer.ok) return undefined;
  const expiresMs = Math.min(from.expiresMs, nowMs + 12 * hourMs);
  return {
    path: 'GetSessionToken',
    as: issued(answer),
    issuedMs: nowMs,
    expiresMs,
    mayCallIam: false,
    isAdmin: false,
  };
}

async function assume({ gateway, random, from, as }: Step, role?: string): Derived {
  const { nowMs } = gateway.world;
  const policies = {
    none: {},
    inline: { Policy: reading },
    managed: { 'PolicyArns.member.1.arn': readerArn },
  };
  const policy = random.pick(['none', 'none', 'inline', 'managed'] as const);
  const seconds = random.pick([900, 3600]);
  const fields = {
    ...policies[policy],
    DurationSeconds: String(seconds),
    ...(role === undefined ? {} : roleFields(role)),
  };
  const answer = await gateway.sts(as, 'AssumeRole', fields);
  if (!answer.ok) return undefined;
  const isFull = policy === 'none';
  const session = {
    path: `AssumeRole (${role ?? 'no role'}, policy: ${policy}, ${seconds} s)`,
    as: issued(answer),
    needs: policy === 'managed' ? [...from.needs, 'session policy'] : from.needs,
    expiresMs: Math.min(from.expiresMs, nowMs + seconds * 1000),
    isAdmin: false,
  };
  if (role !== undefined) {
    const needs = [...session.needs, `role ${role}`];
    return { ...session, needs, holder: role, issuedMs: nowMs, mayWrite: isFull, mayCallIam: isFull };
  }
  const isOfKeyOrPassword = from.issuedMs === undefined || from.holder in gateway.keys;
  return {
    ...session,
    issuedMs: from.issuedMs ?? nowMs,
    mayWrite: from.mayWrite && isFull,
    mayCallIam: from.mayCallIam && isFull && !isOfKeyOrPassword,
  };
}

async function signInByKey({ gateway, as }: Step): Derived {
  if (!('keys' in as)) return undefined;
  const login = { access_key_id: as.keys.accessKeyId, secret_access_key: as.keys.secretAccessKey };
  if (!(await gateway.post(undefined, '/session', login)).ok) return undefined;
  return {
    path: 'console',
    as: await gateway.signIn(login),
    sessionEndMs: gateway.world.nowMs + 12 * hourMs,
  };
}

/** A lasting key belongs to its user or person, and no longer depends on the password or key that made it. */
async function makeOwnKey({ gateway, from, as }: Step): Derived {
  const answer = await gateway.post(as, '/keys', {});
  if (!answer.ok) return undefined;
  const key = madeKey(answer);
  const owners = from.needs.filter((need) => !/^(?:key|password) /.test(need));
  const lifeMs = from.holder === 'staff' ? 30 * 24 * hourMs : Infinity;
  return {
    path: 'own key',
    as: key,
    needs: [...owners, `key ${key.keys.accessKeyId}`],
    issuedMs: undefined,
    expiresMs: from.issuedMs === undefined ? from.expiresMs : from.issuedMs + lifeMs,
  };
}

async function share({ gateway, from, as }: Step): Derived {
  const link = { path: 'link', expiresMs: Math.min(from.expiresMs, gateway.world.nowMs + 604_800_000) };
  if ('keys' in as) return { ...link, as: { url: gateway.presign(as.keys) } };
  const answer = await gateway.post(as, '/share', {
    bucket: 'data',
    key: 'a',
    expires_s: 604_800,
    endpoint: 'https://s3.test',
  });
  return answer.ok ? { ...link, as: JSON.parse(answer.text) as { url: string } } : undefined;
}

/** Derives a credential in one of the ways that its source has. Returns undefined if the gateway refuses. */
export async function derive(gateway: Entrances, from: Link, random: Random): Promise<Link | undefined> {
  const { as } = from;
  if ('url' in as) throw new Error('nothing can be derived from a URL');
  const assumeRole = (step: Step): Derived => assume(step, random.pick(roleNames));
  const ways: ((step: Step) => Derived)[] = [assume, assume, assumeRole, assumeRole, share];
  if (from.issuedMs === undefined) ways.push(getSessionToken);
  if ('session' in as) ways.push(makeOwnKey, makeOwnKey);
  else if (from.issuedMs === undefined) ways.push(signInByKey, signInByKey);
  const made = await random.pick(ways)({ gateway, random, from, as });
  return made && { ...from, sessionEndMs: Infinity, ...made, path: `${from.path} > ${made.path}` };
}

/** Asks each entrance that takes the credential, and returns those that disagree with the model. */
export async function disagreements(
  gateway: Entrances,
  link: Link,
  { isAlive, mayUseS3 }: Readonly<Record<'isAlive' | 'mayUseS3', boolean>>,
): Promise<string[]> {
  const { as } = link;
  const found: string[] = [];
  const check = (entrance: string, { ok }: Answer, isAllowed: boolean): void => {
    if (ok !== (isAlive && isAllowed)) found.push(`${entrance} ${ok ? 'accepts' : 'refuses'}: ${link.path}`);
  };
  if ('url' in as) {
    check('S3', await gateway.follow(as.url), mayUseS3);
    return found;
  }
  check('S3', await gateway.send(as, 'GET /data/a'), mayUseS3);
  if ('keys' in as) {
    check('a presigned URL', await gateway.follow(gateway.presign(as.keys)), mayUseS3);
    check('a form', await gateway.postForm(as.keys), mayUseS3 && link.mayWrite);
  }
  check('IAM', await gateway.iam(as, 'ListGroups'), link.mayCallIam);
  check('STS', await gateway.sts(as, 'GetCallerIdentity'), true);
  check('the admin API', await gateway.listUsersAsAdmin(as), link.isAdmin);
  return found;
}
