import type { Credential } from '../../../auth/credentials.ts';
import type { Naming } from '../../../auth/policy/minio/foreign_names.ts';
import { sha256Hex } from '../../../auth/signature.ts';
import { MemoryState } from '../../../backend/testing/memory_state.ts';
import { dialects } from '../../../base/dialect/dialect.ts';
import { signedHeaders, type Signer } from '../../../s3/client/signing.ts';
import { alice, bob, openHarness, region, textOf } from '../../../s3/testing/harness.ts';
import { queryProtocol } from '../../query/protocol.ts';
import type { DirectoryChange } from '../../store/directory.ts';
import type { Role, User } from '../../store/entities.ts';
import { memoryDirectory, testActor } from '../../testing/memory_directory.ts';
import { stsActions } from '../actions.ts';

export const { accountId } = alice;
export type Keys = Signer['credential'];
type Parameters = Readonly<Record<string, string>>;

export function document(...statements: readonly object[]): string {
  return JSON.stringify({ Version: '2012-10-17', Statement: statements });
}

export function allow(Action: string | string[], Resource: string | string[] = '*', rest = {}): object {
  return { Effect: 'Allow', Action, Resource, ...rest };
}

export function inline(...statements: readonly object[]): Pick<User, 'inlinePolicies'> {
  return { inlinePolicies: [{ name: 'own', document: document(...statements) }] };
}

/** Returns a trust policy. By default it allows all actions of STS to the account. */
export function trust(statement: object = {}): string {
  return document({ Effect: 'Allow', Principal: { AWS: accountId }, Action: 'sts:*', ...statement });
}

/**
 * Opens a gateway with S3 and STS in process, and the bucket `data`. Its clock stands still. `change` acts through another
 * gateway, so this one learns of it only when its caches expire.
 */
export async function openGateway(dialect = () => dialects.aws, ldap?: () => Naming['ldap']) {
  const time = { nowMs: Date.now() };
  const clock = (): number => time.nowMs;
  const providers = new Set(['corp']);
  const shared = { state: new MemoryState(), configured: [alice, bob], clock, dialect, ldap };
  const own = memoryDirectory({ ...shared, hasProvider: (name) => providers.has(name) });
  const other = memoryDirectory(shared);
  const { credentials } = own;
  const record = (fields: object): void => void own.log.push(fields);
  const logger = { warn: record, error: record };
  const queryApi = queryProtocol({
    iam: {},
    sts: stsActions(own),
    credentials,
    region,
    clock,
    logger,
    dialect,
  });
  const harness = await openHarness({ credentials, clock, queryApi, dialect });

  /** Sends a line such as `GET /data/a`. `outcome` is the error code, or `ok`. */
  async function send(as: Keys, line: string, { body = '', service = 's3', headers = {} } = {}) {
    const [method = '', target = ''] = line.split(' ');
    const plain = { host: 's3.test', 'x-amz-content-sha256': sha256Hex(body), ...headers };
    const signed = signedHeaders(
      { method, target, headers: plain },
      { credential: as, region, nowMs: clock(), service },
    );
    const answer = await harness.send({ method, target, body, headers: signed, as: null });
    const text = await answer.text();
    return { status: answer.status, headers: answer.headers, text, outcome: textOf(text, 'Code') ?? 'ok' };
  }

  function sts(as: Keys, Action: string, parameters: Parameters = {}) {
    const body = new URLSearchParams({ Action, Version: '2011-06-15', ...parameters }).toString();
    const headers = { 'content-type': 'application/x-www-form-urlencoded' };
    return send(as, 'POST /', { body, service: 'sts', headers });
  }

  async function assume(as: Keys, parameters: Parameters = {}, action = 'AssumeRole') {
    const { text, outcome } = await sts(as, action, parameters);
    if (outcome !== 'ok') throw new Error(`${outcome}: ${textOf(text, 'Message')}`);
    const field = (name: string): string => textOf(text, name) ?? '';
    return {
      accessKeyId: field('AccessKeyId'),
      secretAccessKey: field('SecretAccessKey'),
      temporary: { token: field('SessionToken') },
      lifetimeS: Math.ceil((Date.parse(field('Expiration')) - clock()) / 1000),
    };
  }

  const change = <T>(work: (change: DirectoryChange) => Promise<T>): Promise<T> =>
    other.directory.change(testActor, work);

  function addUser(name: string, fields: Partial<User> = {}, terms?: User['keys'][number]['terms']) {
    return change(async (one) => {
      const { pair, key } = one.makeKey();
      await one.create(
        { kind: 'user', accountId, name },
        { ...fields, keys: [{ ...key, ...(terms && { terms }) }] },
      );
      return pair;
    });
  }

  /** Returns the parameters that assume the role. */
  async function addRole(name: string, fields: Partial<Role> = {}) {
    await change((one) => one.create({ kind: 'role', accountId, name }, { trustPolicy: trust(), ...fields }));
    return { RoleArn: `arn:aws:iam::${accountId}:role${fields.path ?? '/'}${name}`, RoleSessionName: 'job' };
  }

  const outcome = async (as: Keys, line: string): Promise<string> => (await send(as, line)).outcome;
  const find = (keys: Keys): Promise<Credential | undefined> =>
    credentials.find(keys.accessKeyId, keys.temporary?.token);
  await send(alice, 'PUT /data');
  await send(alice, 'PUT /data/a', { body: 'text' });
  return { ...own, time, providers, harness, send, outcome, sts, assume, change, addUser, addRole, find };
}

export type Gateway = Awaited<ReturnType<typeof openGateway>>;
