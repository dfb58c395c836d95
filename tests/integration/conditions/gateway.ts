import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { getRequestListener } from '@hono/node-server';
import { Client } from 'undici';
import { sha256Hex } from '../../../auth/signature.ts';
import { setRequestClient } from '../../../base/http/request_client.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { iamActions } from '../../../iam/api/actions.ts';
import { LoginThrottle } from '../../../base/http/login_throttle.ts';
import { guessChecker } from '../../../iam/login/password_guesses.ts';
import { Passwords } from '../../../iam/login/passwords.ts';
import { oidcOptions, testProviders } from '../../../iam/providers/testing/providers.ts';
import { queryProtocol } from '../../../iam/query/protocol.ts';
import { stsActions } from '../../../iam/sts/actions.ts';
import { accountId, document, type Keys } from '../../../iam/sts/testing/gateway.ts';
import { assumeRoleWithWebIdentity } from '../../../iam/sts/web_identity.ts';
import { memoryDirectory } from '../../../iam/testing/memory_directory.ts';
import { accessExplainer } from '../../../s3/access/explain.ts';
import { signedHeaders } from '../../../s3/client/signing.ts';
import { alice, createHarness, region, textOf } from '../../../s3/testing/harness.ts';
import { openRecordedBackend } from '../../../s3/testing/recorded_backend.ts';
import type { OidcProvider } from '../../harness/oidc_provider.ts';

type Fields = Readonly<Record<string, string>>;

export const tagSet = (key: string, value: string): string =>
  `<Tags><Tag><Key>${key}</Key><Value>${value}</Value></Tag></Tags>`;
export const controlPath = (bucket: string): string =>
  `/v20180820/tags/${encodeURIComponent(`arn:aws:s3:::${bucket}`)}`;
export const controlHeaders = { 'x-amz-account-id': accountId };

/** Serves S3, IAM and STS in this process, as if behind a proxy whose client is 192.0.2.1 and uses TLS. */
export async function openGateway(idp: OidcProvider) {
  const own = memoryDirectory({ configured: [alice], hasProvider: () => true });
  const { directory, credentials } = own;
  const { providers } = testProviders({ oidc: [oidcOptions(idp.issuer, { accountId })], directory });
  const backend = await openRecordedBackend(region);
  const common = { backend, credentials, region, clock: Date.now };
  const explain = accessExplainer(common);
  const passwords = new Passwords({ ln: 4, p: 1 });
  const checkGuess = guessChecker({ passwords, throttle: new LoginThrottle(Date.now) });
  const queryApi = queryProtocol({
    ...common,
    iam: iamActions({ ...own, explain, passwords, checkGuess }),
    sts: {
      ...stsActions(own),
      AssumeRoleWithWebIdentity: {
        unsigned: (call) => assumeRoleWithWebIdentity(call, { ...own, providers }),
      },
    },
    logger: quietLogger,
  });
  const listener = getRequestListener(createHarness({ ...common, queryApi }).app.fetch, {
    overrideGlobalObjects: false,
  });
  const server = createServer((request, response) => {
    setRequestClient(request, { address: '192.0.2.1', scheme: 'https', tls: { version: '1.3', cipher: '' } });
    void listener(request, response);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const client = new Client(`http://${host}`);

  /** Sends a line such as `GET /data/a`. `outcome` is the error code, or `ok`. */
  async function send(as: Keys | undefined, line: string, { body = '', service = 's3', headers = {} } = {}) {
    const [method = '', target = ''] = line.split(' ');
    const plain = {
      host,
      referer: 'r',
      'user-agent': 'u',
      'x-amz-content-sha256': sha256Hex(body),
      ...headers,
    };
    const signed =
      as &&
      signedHeaders(
        { method, target, headers: plain },
        { credential: as, region, nowMs: Date.now(), service },
      );
    const answer = await client.request({ method, path: target, body, headers: signed ?? plain });
    const text = await answer.body.text();
    const field = (name: string): string => textOf(text, name) ?? '';
    const token = field('SessionToken');
    const keys: Keys = {
      accessKeyId: field('AccessKeyId'),
      secretAccessKey: field('SecretAccessKey'),
      ...(token !== '' && { temporary: { token } }),
    };
    return { headers: answer.headers, field, keys, outcome: field('Code') || 'ok' };
  }

  /** @param action such as `iam:GetUser` */
  function call(as: Keys | undefined, action: string, parameters: Fields = {}) {
    const [service = '', Action = ''] = action.split(':');
    const Version = service === 'iam' ? '2010-05-08' : '2011-06-15';
    const body = new URLSearchParams({ Action, Version, ...parameters }).toString();
    return send(as, 'POST /', {
      body,
      service,
      headers: { 'content-type': 'application/x-www-form-urlencoded' },
    });
  }

  async function manage(action: string, parameters: Fields) {
    const answer = await call(alice, `iam:${action}`, parameters);
    if (answer.outcome !== 'ok') throw new Error(`${action}: ${answer.field('Message')}`);
    return answer;
  }

  const issuer = idp.issuer.replace('http://', '');
  let count = 0;
  return {
    ...{ ...own, backend, explain, issuer, send, call, manage },
    async addUser(...statements: object[]): Promise<Keys> {
      const UserName = `user${++count}`;
      await manage('CreateUser', { UserName });
      await manage('PutUserPolicy', { UserName, PolicyName: 'p', PolicyDocument: document(...statements) });
      return (await manage('CreateAccessKey', { UserName })).keys;
    },
    /** @param trust statements, which by default allow all actions to the account and the provider */
    async addRole(trust: readonly object[], ...statements: object[]): Promise<Fields> {
      const RoleName = `role${++count}`;
      const Principal = { AWS: accountId, Federated: `arn:aws:iam::${accountId}:oidc-provider/${issuer}` };
      const AssumeRolePolicyDocument = document(
        ...trust.map((one) => ({ Effect: 'Allow', Action: 'sts:*', Principal, ...one })),
      );
      const { field } = await manage('CreateRole', { RoleName, AssumeRolePolicyDocument });
      if (statements.length > 0)
        await manage('PutRolePolicy', { RoleName, PolicyName: 'p', PolicyDocument: document(...statements) });
      return { RoleName, RoleArn: field('Arn'), RoleSessionName: 'job' };
    },
    async signIn(role: Fields, claims: Record<string, unknown> = {}) {
      return call(undefined, 'sts:AssumeRoleWithWebIdentity', {
        ...role,
        WebIdentityToken: await idp.token(claims),
      });
    },
    async [Symbol.asyncDispose](): Promise<void> {
      await client.destroy();
      await server[Symbol.asyncDispose]();
    },
  };
}

export type Gateway = Awaited<ReturnType<typeof openGateway>>;
