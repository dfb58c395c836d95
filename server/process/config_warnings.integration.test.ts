import { chmod, readFile, writeFile } from 'node:fs/promises';
import { expect, onTestFinished, test } from 'vitest';
import { testKeys, writeTestConfig } from '../../tests/harness/test_config.ts';
import { loadConfig } from '../config/load.ts';
import { configWarnings } from './config_warnings.ts';

test('a config with weak secrets, misspelt actions or an open file works, with warnings', async () => {
  const config = await writeTestConfig({ nodes: 1, databases: 1, rs: { data: 1, parity: 0 } });
  onTestFinished(() => config.remove());
  const warnings = async (): Promise<readonly string[]> => configWarnings(await loadConfig(config.file));
  await chmod(config.file, 0o640);
  expect(await warnings()).toEqual([]);
  const loaded = await loadConfig(config.file);
  expect(await configWarnings({ ...loaded, region: 'us-east-1\u00a0' })).toEqual([
    'region: the value has a no-break space (U+00A0); remove it or type a plain space',
  ]);
  const text = await readFile(config.file, 'utf8');
  const weak = text
    .replace('test-db-secret-key', 'q7')
    .replace(testKeys.secretAccessKey, 'eightchr')
    .replace(
      /$/,
      '\npolicy = [{ bucket = "*", actions = ["s3:GetObjekt", "s3:Put*", "s3:ListAllMyBuckets"] }]',
    );
  await writeFile(config.file, weak);
  await chmod(config.file, 0o644);
  expect(await warnings()).toEqual([
    expect.stringContaining('(mode 0644); run: chmod 600 '),
    expect.stringContaining(`auth: the secret of '${testKeys.accessKeyId}' has fewer than 16 characters`),
    expect.stringContaining("db: the secret of 'test-db-key' has fewer than 16 characters"),
    expect.stringMatching(
      /^auth: policy of '.*': 's3:GetObjekt' is not an action of S3; did you mean 's3:GetObject'\?$/,
    ),
  ]);
});

test('the example configs cause no warnings', async () => {
  for (const file of ['cluster.toml', 'config/dev.toml', 'config/server.toml'])
    expect([file, await configWarnings(await loadConfig(file))]).toEqual([file, []]);
});

test('grants that can never match, accounts that look mistyped and pasted characters cause warnings', async () => {
  const config = await loadConfig('config/dev.toml');
  const [main] = config.auth;
  const warningsWith = (changes: Partial<(typeof config.auth)[number]>): Promise<readonly string[]> =>
    configWarnings({
      ...config,
      auth: [main!, { ...main!, access_key_id: 'app', admin: false, ...changes }],
    });
  const reading = (bucket: string) => [{ bucket, actions: ['s3:GetObject'] }];
  expect(await warningsWith({ policy: reading('arn:aws:s3:::logs') })).toEqual([
    "auth: policy of 'app': 'arn:aws:s3:::logs' matches no bucket; write 'logs'",
  ]);
  for (const changes of [
    { account_id: '12345' },
    { account_id: '987' },
    { account_id: '123456789021' },
    { account_id: 'other', policy: reading('logs') },
  ]) {
    expect(await warningsWith(changes)).toEqual([
      expect.stringMatching(/^auth: 'app': no other \[\[auth\]\] has account .*'123456789012'/),
    ]);
  }
  expect(await warningsWith({ secret_access_key: 'a secret that was pasted\u00a0' })).toContainEqual(
    expect.stringContaining("auth: the secret of 'app' has a no-break space"),
  );
  expect(await warningsWith({ account_id: '222222222222' })).toEqual([]);
});
