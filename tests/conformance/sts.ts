/**
 * Prepares Ceph's test_sts.py. It expects Keycloak on port 8080 of loopback, so that port must be free; `unshare -n`
 * gives a run a network of its own.
 */
import { cp, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { OidcProvider } from '../harness/oidc_provider.ts';
import type { TestConfig } from '../harness/test_config.ts';

export const stsFile = 's3tests/functional/test_sts.py';
const account = '111111111111';
const realm = 'demo';
const issuer = { host: 'localhost', port: 8080, path: `/auth/realms/${realm}` };

/** Replaces forms that only Ceph knows by those of AWS. */
const substitutions: readonly (readonly [string, string])[] = [
  ['arn:aws:iam:::assumed-role/', `arn:aws:sts::${account}:assumed-role/`],
  ['arn:aws:iam:::', `arn:aws:iam::${account}:`],
  [':app_id', ':aud'],
  ['"Principal":"*","Resource"', '"Resource"'],
  // This case sleeps until its session has expired, which is longer than the limit for other cases.
  ['def test_assume_role_creds_expiry', '@pytest.mark.timeout(1000)\ndef test_assume_role_creds_expiry'],
];

/** Only the config can allow an issuer without TLS or on loopback. The cases register no audience themselves. */
export const stsConfig = `[[oidc]]
name = "keycloak"
issuer = "http://${issuer.host}:${issuer.port}${issuer.path}"
account_id = "${account}"
audiences = ["s3d"]
`;

/** Makes a patched copy of the suite, and starts the provider. */
export async function prepareSts({
  config,
  suite,
}: {
  readonly config: TestConfig;
  readonly suite: string;
}): Promise<{ suite: string; settings: string; stop: () => Promise<void> }> {
  const copy = join(config.directory, 'suite');
  for (const name of ['s3tests', 'pytest.ini'])
    await cp(join(suite, name), join(copy, name), { recursive: true });
  let text = await readFile(join(copy, stsFile), 'utf8');
  for (const [from, to] of substitutions) {
    if (!text.includes(from)) throw new Error(`${stsFile} no longer contains ${from}`);
    text = text.replaceAll(from, to);
  }
  await writeFile(join(copy, stsFile), text);

  const provider = await OidcProvider.start(issuer);
  const claims = { sub: 'ann', azp: provider.clientId };
  const tags = [{ principal_tags: { Department: ['Engineering', 'Marketing'] } }];
  const settings = `[webidentity]
token = ${await provider.token(claims)}
user_token = ${await provider.token({ ...claims, 'https://aws.amazon.com/tags': tags })}
aud = ${provider.clientId}
sub = ${claims.sub}
azp = ${claims.azp}
thumbprint = ${'0'.repeat(40)}
KC_REALM = ${realm}
`;
  return { suite: copy, settings, stop: () => provider[Symbol.asyncDispose]() };
}
