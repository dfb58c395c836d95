import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { chooseCode } from '../../../provision/volumes/generated_config.ts';
import { readSettings, type ServerSettings } from './settings.ts';

type Values = Record<string, string>;
const folder = mkdtempSync(join(tmpdir(), 's3d-settings-'));
afterAll(() => rmSync(folder, { recursive: true }));

function read(env: Values, args = ['/data'], flags: Values = {}): ServerSettings {
  return readSettings({ args, env, text: (flag) => flags[flag] });
}

function file(name: string, text: string | Buffer): string {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

test('a flag goes before the name with S3D_, and that before the one with MINIO_', () => {
  expect(read({})).toMatchObject({
    address: { host: undefined, port: 9000 },
    consoleAddress: { port: 10_000 },
  });
  const env = { MINIO_ADDRESS: ':1', S3D_ADDRESS: '[::1]:2' };
  expect(read(env)).toMatchObject({ address: { host: '::1', port: 2 }, notices: [] });
  expect(read(env, ['/data'], { address: ':3' }).address.port).toBe(3);
  expect(read({ MINIO_BROWSER: 'off' }).consoleAddress.host).toBe('127.0.0.1');
});

test.each(['60', 'never', '10m'])(
  'the refusal of S3D_SLEEP_AFTER=%s names the variable and its range',
  (value) => {
    expect(() => read({ S3D_SLEEP_AFTER: value })).toThrow(
      `S3D_SLEEP_AFTER: '${value}' is no duration from 1s to 3m`,
    );
  },
);

test("the times for stale uploads are durations of Go, and 0 is MinIO's default", () => {
  expect(
    read({ MINIO_API_STALE_UPLOADS_EXPIRY: '0s', MINIO_API_STALE_UPLOADS_CLEANUP_INTERVAL: '1h0.5m1ms' }),
  ).toMatchObject({
    extra: { lifecycle: { stale_upload_expiry: '24h', stale_upload_interval: '3631s' } },
    notices: [],
  });
  expect(() => read({ MINIO_API_STALE_UPLOADS_EXPIRY: '7d1h' })).toThrow('is no duration');
});

test('volumes are ranges of folders or of URLs, and the variable goes before the arguments', () => {
  expect(read({ MINIO_VOLUMES: '/a{1...2} /b' })).toMatchObject({
    volumes: { kind: 'folders', paths: ['/a1', '/a2', '/b'] },
    notices: [expect.stringContaining('are not used')],
  });
  expect(read({}, ['http://h{1...3}:80/d']).volumes).toMatchObject({
    disks: ['h1', 'h2', 'h3'].map((host) => ({ host, port: 80, path: '/d' })),
  });
  for (const args of [[], [''], ['/a', '/a/b'], ['/a', 'http://h/a'], ['/a{1..4}'], ['/a/.s3d.sys']])
    expect(() => read({}, args), args.join()).toThrow();
});

test('the key comes from variables, their older names, files, and the file of variables', () => {
  const root = { user: 'ann', password: 'a=b #c"d' };
  const variables = file(
    'env',
    `# comment\nexport MINIO_ROOT_USER=ann\r\nMINIO_ROOT_PASSWORD='${root.password}'\n`,
  );
  for (const env of [
    { MINIO_ACCESS_KEY: root.user, MINIO_SECRET_KEY: root.password },
    { S3D_ROOT_USER: root.user, MINIO_ROOT_PASSWORD_FILE: file('password', `${root.password}\n`) },
    { MINIO_ROOT_USER: root.user, MINIO_ROOT_USER_FILE: 'access_key', MINIO_ROOT_PASSWORD: root.password },
    { MINIO_ROOT_USER: 'other', MINIO_CONFIG_ENV_FILE: variables },
  ])
    expect(read(env as Values)).toMatchObject({ passwords: { root }, notices: [] });
});

test.each<[Values, string]>([
  [{ MINIO_ROOT_USER: 'ann' }, 'MINIO_ROOT_PASSWORD is not'],
  [{ MINIO_ROOT_USER: 'an', MINIO_ROOT_PASSWORD: 'hush-hush' }, '3 to 128 characters'],
  [{ MINIO_ROOT_USER: 'ann', MINIO_ROOT_PASSWORD: 'hush' }, 'at least 8'],
  [{ MINIO_ROOT_USER: 'ann', MINIO_ROOT_PASSWORD: 'minioadmin' }, 'S3D_ALLOW_WELL_KNOWN_PASSWORD=on'],
  [{ MINIO_ROOT_PASSWORD_FILE: 'missing' }, "can't be read"],
  [{ MINIO_CONFIG_ENV_FILE: file('broken', 'hush') }, 'line 1'],
  [{ MINIO_KMS_KES_ENDPOINT: 'hush' }, 'key_command'],
  [{ MINIO_KMS_SECRET_KEY: 'hush' }, 'NAME:KEY'],
  [{ MINIO_KMS_AUTO_ENCRYPTION: 'on' }, 'there is no key'],
  [
    { MINIO_IDENTITY_OPENID_CONFIG_URL_A: 'hush', MINIO_IDENTITY_OPENID_ENABLE: 'off' },
    'issuer, client_id is missing or wrong',
  ],
  [{ MINIO_IDENTITY_OPENID_JWKS_URL: 'hush' }, 'less safe'],
  [{ MINIO_IDENTITY_LDAP_STS_EXPIRY: 'hush' }, 'less safe'],
  [{ MINIO_IDENTITY_LDAP_SERVER_ADDR: 'hush' }, 'user_base, user_filter'],
  [{ MINIO_POLICY_PLUGIN_URL: 'hush' }, 'own policies'],
  [{ MINIO_AUDIT_WEBHOOK_ENABLE: 'on', MINIO_AUDIT_WEBHOOK_ENDPOINT: 'hush' }, 'url is missing'],
  [{ MINIO_AUDIT_KAFKA_BROKERS: 'hush' }, 'less safe'],
  [{ MINIO_API_ROOT_ACCESS: 'off' }, 'less safe'],
  [{ MINIO_SCHEME: 'https' }, 'no certificate'],
  [{ MINIO_DOMAIN: 'a.test,b.test' }, 'one domain'],
  [{ MINIO_DEFAULT_BUCKETS: 'photos:open' }, ':download'],
  [{ MINIO_CONSOLE_ADDRESS: ':9000' }, 'that of --address'],
  [{ S3D_CONFIG: 'server.toml' }, 'S3D_EXTRA_CONFIG'],
  [{ S3D_EXTRA_CONFIG: file('extra', '[metadata]\npath = "/x"') }, 'must not set metadata.path'],
])('%j stops the start, and no secret is shown', (env, message) => {
  expect(() => read(env)).toThrow(message);
  expect(() => read(env)).not.toThrow('hush');
});

test('other variables are named, but for those of Kubernetes', () => {
  const { notices } = read({
    MINIO_PORT: 'tcp://10.0.0.1:9000',
    MINIO_PORT_9000_TCP_ADDR: '10.0.0.1',
    MINIO_SERVICE_PORT_HTTP: '9000',
    MINIO_KMS_SERVICE_HOST: '10.0.0.2',
    MINIO_API_ROOT_ACCESS: 'on',
    MINIO_AUDIT_WEBHOOK_ENABLE_A: 'off',
    MINIO_AUDIT_WEBHOOK_ENDPOINT_A: 'hush',
    MINIO_NEW: 'hush',
  });
  expect(notices.map((line) => /^MINIO_(\w+) has no effect/.exec(line)?.[1])).toEqual([
    'API_ROOT_ACCESS',
    'AUDIT_WEBHOOK_ENDPOINT_A',
    'NEW',
  ]);
});

test('MINIO_OPTS counts on the command line, where systemd puts it', () => {
  const env = { MINIO_OPTS: '--console-address :9001' };
  expect(read(env, ['/data'], { 'console-address': ':9001' }).notices).toEqual([]);
  expect(read(env).notices).toEqual([expect.stringContaining('put $MINIO_OPTS on the command line')]);
});

test('the standard storage class sets the parity', () => {
  const code = (value: string, disks: number): unknown =>
    chooseCode(read({ MINIO_STORAGE_CLASS_STANDARD: value }), { disks, usual: { data: 1, parity: 0 } });
  expect([code('EC:1', 4), code('EC:4', 32), code('EC:0', 1)]).toEqual([
    { data: 3, parity: 1 },
    { data: 12, parity: 4 },
    { data: 1, parity: 0 },
  ]);
  for (const value of ['EC:0', 'EC:3', '2']) expect(() => code(value, 4)).toThrow(value);
});

test("MinIO's variables for brokers become destinations, and one that can't be used gets a notice", () => {
  const targets = {
    KAFKA: {
      BROKERS: 'a:1, b:2',
      TOPIC: 't',
      TLS: 'on',
      SASL: 'on',
      SASL_MECHANISM: 'sha512',
      SASL_USERNAME: 'u',
      SASL_PASSWORD: 'p',
    },
    AMQP: { URL: 'amqps://u:p%2F@a:1/v', EXCHANGE: 'e', QUEUE_DIR: '/queue' },
    MQTT: { BROKER: 'ssl://a:1', TOPIC: 't' },
    REDIS: { ADDRESS: 'a:1', KEY: 'k', PASSWORD: 'p' },
    POSTGRES: { CONNECTION_STRING: "host=a user=u password='p \\' q' dbname=d sslmode=disable", TABLE: 't' },
  };
  const env = Object.entries(targets).flatMap(([kind, values]) =>
    Object.entries({ ENABLE: 'on', ...values }).map(([name, value]) => [
      `MINIO_NOTIFY_${kind}_${name}_${kind[0]}`,
      value,
    ]),
  );
  const { extra, notices } = read({
    ...(Object.fromEntries(env) as Values),
    MINIO_NOTIFY_POSTGRES_ENABLE: 'on',
    MINIO_NOTIFY_POSTGRES_CONNECTION_STRING: 'postgresql://u:p@a/d?sslmode=require',
    MINIO_NOTIFY_POSTGRES_TABLE: 't',
    MINIO_NOTIFY_MQTT_ENABLE_WS: 'on',
    MINIO_NOTIFY_MQTT_BROKER_WS: 'ws://secret',
    MINIO_NOTIFY_MQTT_TOPIC_WS: 't',
    S3D_EXTRA_CONFIG: file('hook.toml', '[[notifications]]\nname = "hook"'),
  });
  const table = { type: 'postgresql', database: 'd', username: 'u', table: 't', format: 'namespace' };
  expect(extra['notifications']).toEqual([
    { name: 'hook' },
    { name: 'A', type: 'amqp', url: 'amqps://a:1', username: 'u', password: 'p/', vhost: 'v', exchange: 'e' },
    {
      name: 'K',
      type: 'kafka',
      servers: ['tls://a:1', 'tls://b:2'],
      topic: 't',
      sasl: 'scram-sha-512',
      username: 'u',
      password: 'p',
    },
    { name: 'M', type: 'mqtt', url: 'mqtts://a:1', topic: 't' },
    { name: '_', ...table, url: 'postgres://a', password: 'p' },
    { name: 'P', ...table, url: 'postgres://a:5432', password: "p ' q", sslmode: 'disable' },
    { name: 'R', type: 'redis', url: 'redis://a:1', key: 'k', format: 'namespace', password: 'p' },
  ]);
  expect(notices).toEqual([
    "MINIO_NOTIFY_MQTT_ENABLE_WS has no effect: s3d can't use this destination's url",
    expect.stringContaining('MINIO_NOTIFY_AMQP_QUEUE_DIR_A has no effect'),
  ]);
});

test('a file of variables may have comments in any encoding, but no such values', () => {
  const withFile = (text: string): ServerSettings =>
    read({ MINIO_CONFIG_ENV_FILE: file('latin1', Buffer.from(text, 'latin1')) });
  expect(withFile('# Köln\rMINIO_REGION=west\r').region).toBe('west');
  expect(() => withFile('MINIO_VOLUMES=/Köln')).toThrow('MINIO_VOLUMES is not UTF-8');
});

test('a file of variables does not lead away from a store to empty folders', () => {
  mkdirSync(join(folder, 'used/.s3d.sys'), { recursive: true });
  const env = { MINIO_CONFIG_ENV_FILE: file('cr', `# disks\rMINIO_VOLUMES=${folder}/empty\r`) };
  expect(() => read(env, [join(folder, 'used')])).toThrow('used has a store');
});

test("variables go before MinIO's stored config, and destinations of two types can share a name", () => {
  const stored = {
    MINIO_API_CORS_ALLOW_ORIGIN: 'https://a.test',
    MINIO_IDENTITY_LDAP_SERVER_ADDR: 'a.test',
    MINIO_NOTIFY_WEBHOOK_ENABLE_1: 'on',
    MINIO_NOTIFY_WEBHOOK_ENDPOINT_1: 'http://old.test',
    MINIO_NOTIFY_WEBHOOK_QUEUE_LIMIT_1: '0',
  };
  const env = {
    MINIO_IDENTITY_LDAP_ENABLE: 'off',
    MINIO_NOTIFY_WEBHOOK_ENDPOINT_1: 'http://u:p@new.test/x',
    MINIO_NOTIFY_NATS_ENABLE_1: 'on',
    MINIO_NOTIFY_NATS_ADDRESS_1: 'a.test:1',
    MINIO_NOTIFY_NATS_SUBJECT_1: 's',
  };
  const { extra, ...rest } = readSettings({ args: ['/data'], env, text: () => undefined }, stored);
  expect(rest).toMatchObject({ corsOrigins: ['https://a.test'], notices: [] });
  expect(extra).not.toHaveProperty('ldap');
  expect(extra['notifications']).toEqual([
    { name: '1', type: 'nats', servers: ['nats://a.test:1'], subject: 's', jetstream: false },
    { name: '1-webhook', type: 'webhook', url: 'http://new.test/x', authorization: 'Basic dTpw' },
  ]);
});

test("the variable can shorten the console's sessions", () => {
  expect(read({ MINIO_BROWSER_SESSION_DURATION: '1h30m' }).extra['admin']).toMatchObject({
    session_duration: '5400s',
  });
  expect(read({ MINIO_BROWSER_SESSION_DURATION: '365d' }).extra['admin']).not.toHaveProperty(
    'session_duration',
  );
});

test("audit entries wait in QUEUE_DIR, also if MinIO's stored config names it", () => {
  const audit = {
    MINIO_AUDIT_WEBHOOK_ENABLE: 'on',
    MINIO_AUDIT_WEBHOOK_ENDPOINT: 'http://audit.test',
    MINIO_AUDIT_WEBHOOK_QUEUE_DIR: '/queue',
  };
  for (const settings of [
    read(audit),
    readSettings({ args: ['/data'], env: {}, text: () => undefined }, audit),
  ])
    expect(settings).toMatchObject({ notices: [], extra: { audit_webhooks: [{ queue_dir: '/queue' }] } });
});
