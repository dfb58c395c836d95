import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { smallDirectory } from '../../iam/providers/testing/providers.ts';
import { Settings } from './settings.ts';
import { openProviders, warnOfUnreadableFiles } from '../gateway/providers.ts';
import { PublicConfig } from '../process/diagnostics/public_config.ts';
import type { Config } from './config.ts';
import { loadConfig } from './load.ts';

async function load(text: string): Promise<Config> {
  const directory = await mkdtemp(join(tmpdir(), 's3d-identity-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const file = join(directory, 'c.toml');
  await writeFile(file, `version = "1.0"\nbase_path = "${directory}"\n${text}`);
  return loadConfig(file);
}

const oidc = '[[oidc]]\nname = "a"\naccount_id = "1"\nissuer = "https://login.example.com"\n';
const ldap = '[ldap]\nurl = "ldap://ldap.example.com"\naccount_id = "1"\nuser_base = "dc=example"\n';

test.each([
  [oidc + oidc, "name 'a' is given twice"],
  [oidc.replace('"a"', '"ldap"'), 'but not "ldap"'],
  [oidc.replace('https', 'http'), 'use https, or set allow_http = true'],
  [`${oidc}client_id = "c"\nclient_secret = "s"\nclient_secret_file = "f"`, 'keep one of client_secret'],
  [`${oidc}policy_claim = "policy"`, 'give client_id or audiences'],
  [`${oidc}[[oidc.rules]]\nvalue = "staff"`, 'expected policies, groups or admin = true'],
  [`${ldap}user_filter = "(uid=%s)"`, 'expected a filter with {username}'],
  [`${ldap}bind_dn = "cn=s3d"`, 'bind_dn goes with one of'],
])('refuses %j', async (text, message) => {
  await expect(load(text)).rejects.toThrow(message);
});

test('the secrets of providers are not in the public config', async () => {
  const config = await load(
    `${oidc}client_id = "c"\nclient_secret = "hidden-1"\n${ldap}bind_dn = "cn=s3d"\nbind_password = "hidden-2"`,
  );
  const shown = JSON.stringify(new PublicConfig(config).shown);
  expect(shown).toContain('ldap://ldap.example.com');
  expect(shown).not.toContain('hidden');
});

test('a gateway refuses to start without the variable of a secret', async () => {
  const config = await load(`${oidc}client_id = "c"\nclient_secret_env = "S3D_TEST_UNSET_SECRET"`);
  const open = () =>
    openProviders(
      { settings: new Settings(config), logger: quietLogger, clock: Date.now },
      { directory: smallDirectory() },
    );
  expect(open).toThrow('S3D_TEST_UNSET_SECRET is not set');
});

test('a gateway names each file of a provider that it cannot read', async () => {
  const config = await load(
    `${oidc}client_id = "c"\nclient_secret_file = "oidc.secret"\nca_file = "c.toml"\n${ldap}ca_file = "."`,
  );
  const lines: unknown[] = [];
  const warn = (_: unknown, line?: unknown): void => void lines.push(line);
  await warnOfUnreadableFiles({ config, logger: { ...quietLogger, warn } });
  expect(lines).toEqual([
    expect.stringContaining(`'a': client_secret_file ${join(config.base_path, 'oidc.secret')} can't be read`),
    expect.stringMatching(/'ldap': ca_file .*EISDIR/),
  ]);
});
