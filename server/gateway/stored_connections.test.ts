import { Registry } from 'prom-client';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { ObjectChange } from '../../backend/object_changes.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { loadConfig } from '../config/load.ts';
import { Settings } from '../config/settings.ts';
import { valuesRow } from '../config/stored_values.ts';
import { Shutdown } from '../process/shutdown.ts';
import { events } from '../features/events.ts';
import { connectionControl } from './stored_connections.ts';
import { StoredSettings } from './stored_settings.ts';

const inFile = { name: 'filed', type: 'webhook', url: 'https://file.example.com' } as const;
const config = { ...(await loadConfig('cluster.toml')), notifications: [inFile] };
const hook = { kind: 'notifications', name: 'hook' } as const;
const webhook = {
  type: 'webhook',
  url: 'https://example.com/secret-path',
  authorization: 'Bearer secret-token',
};
const company = { kind: 'oidc', name: 'company' } as const;
const oidc = {
  issuer: 'https://id.example.com',
  account_id: '1',
  client_id: 's3d',
  client_secret: 'secret-word',
};

const pem = '-----BEGIN CERTIFICATE-----';
const withKey = `${pem}\n-----BEGIN EC PRIVATE KEY-----`;
const kafka = { type: 'kafka', servers: ['tls://kafka.example.com'], topic: 'events' };
const mqtt = { type: 'mqtt', url: 'mqtts://mqtt.example.com', topic: 'events' };
const postgresql = {
  type: 'postgresql',
  url: 'postgres://db.example.com',
  database: 'd',
  table: 't',
  username: 'u',
};

async function open(state = new MemoryState(), secret = Buffer.alloc(32)) {
  const settings = new Settings(config);
  const shutdown = new Shutdown(quietLogger);
  onTestFinished(async () => expect(await shutdown.close(10_000)).toBe(true));
  const stored = await StoredSettings.open(
    { settings, shutdown, logger: quietLogger, identity: { secret } },
    state,
  );
  const checks = {
    rules: async () => [],
    probe: async () => ({ warnings: [] }),
    requireFormat: vi.fn(async (_version: number) => undefined),
  };
  return { checks, state, settings, stored, control: connectionControl(stored, settings, checks) };
}

test('a connection reaches other gateways beside the settings, and its secrets are neither shown nor stored in plain', async () => {
  const { control, stored, state } = await open();
  await control.set(hook, webhook);
  await control.set(company, oidc);
  await stored.change({ 'gc.ratio': 0.2 });
  const other = await open(state);
  expect(other.settings.current).toMatchObject({
    notifications: [inFile, webhook],
    oidc: [oidc],
    gc: { ratio: 0.2 },
  });
  const listed = await other.control.list();
  expect(listed.map(({ name, source }) => `${name} ${source}`)).toEqual([
    'filed file',
    'hook runtime',
    'company runtime',
  ]);
  const row = Buffer.from((await state.get(valuesRow.table, valuesRow.key))!).toString();
  expect(JSON.stringify([listed, row, await stored.show()])).not.toContain('secret-');
  await control.remove(hook);
  expect(await other.control.list()).toHaveLength(2);
  await expect(control.remove(hook)).rejects.toMatchObject({ code: 'NoSuchConnection' });
});

test('a stored secret is kept for the same address only', async () => {
  const { control, settings } = await open();
  await control.set(company, oidc);
  const shown = (await control.list())[1]!.table;
  await control.set(company, { ...shown, label: 'Company' });
  await expect(control.set(company, { ...shown, issuer: 'https://other.example.com' })).rejects.toThrow(
    'client_secret: give the value again',
  );
  await control.list();
  expect(settings.current.oidc).toMatchObject([{ ...oidc, label: 'Company' }]);
});

test('a broker is stored only when all gateways know brokers', async () => {
  const { control, checks } = await open();
  checks.requireFormat.mockRejectedValue(new Error('upgrade first'));
  await control.set(hook, webhook);
  await expect(control.set(hook, kafka)).rejects.toThrow('upgrade first');
  expect(checks.requireFormat.mock.calls).toEqual([[9]]);
  expect((await control.list())[1]?.table).toMatchObject({ type: 'webhook' });
});

test.each([
  [{ ...kafka, sasl: 'scram-sha-512' }, { sasl: 'plain' }],
  [mqtt, { ca: `${pem} of another CA` }],
  [postgresql, { url: 'postgres://other.example.com' }],
  [{ type: 'redis', url: 'rediss://[::1]:1', key: 'events' }, { url: 'redis://[::1]:1' }],
  [{ type: 'amqp', url: 'amqps://example.com', exchange: 'events' }, { url: 'amqps://example.com:1' }],
])(
  'the secrets of a broker are withheld, and kept while they are as safe as before: %j',
  async (table, change) => {
    const { control, settings } = await open();
    const secrets = { password: 'secret-word', client_key: `${pem} secret-key` };
    const whole = { ...table, username: 'u', ca: pem, client_cert: pem, ...secrets };
    await control.set(hook, whole);
    const shown = (await control.list())[1]!.table;
    expect(shown).toMatchObject({ ...whole, password: '[withheld]', client_key: '[withheld]' });
    await control.set(hook, { ...shown, username: 'other' });
    expect(settings.current.notifications[1]).toMatchObject({ username: 'other', ...secrets });
    await expect(control.set(hook, { ...shown, ...change })).rejects.toThrow('give the value again');
    const { ca: _, ...withUsualCas } = shown;
    await expect(control.set(hook, withUsualCas)).rejects.toThrow('give the value again');
  },
);

test.each([
  [hook, { ...kafka, password_file: '/etc/hostname' }, 'password_file: only a config file'],
  [hook, { ...kafka, servers: ['tls://a', 'kafka://b'] }, 'servers: either all or none'],
  [hook, { ...kafka, servers: ['a:9092'] }, 'expected kafka://HOST:PORT or tls://HOST:PORT'],
  [hook, { ...kafka, password: 'p' }, 'username: is needed'],
  [hook, { ...kafka, username: 'u' }, 'password: is needed'],
  [hook, { ...kafka, client_cert: pem }, 'client_cert: needs client_key'],
  [hook, { ...kafka, client_cert: withKey, client_key: withKey }, 'client_cert: has a private key'],
  [hook, { ...kafka, ca: withKey }, 'ca: has a private key'],
  [hook, { ...mqtt, url: 'mqtt://example.com', ca: pem }, 'ca: has no effect'],
  [hook, { ...mqtt, url: 'mqtts://u:p@example.com' }, 'without a login or a path'],
  [hook, { ...mqtt, topic: 'events/#' }, 'without the wildcards'],
  [hook, { ...postgresql, table: 't; drop table u' }, 'table: expected TABLE'],
  [hook, { type: 'amqp', url: 'amqp://example.com', username: 'u', password: 'p' }, 'give an exchange'],
  [company, { ...oidc, token_file: '/etc/hostname' }, 'token_file: only a config file'],
  [company, { ...oidc, client_secret_env: 'HOME' }, 'client_secret_env: only a config file'],
  [company, { ...oidc, issuer: 'http://id.example.com' }, 'issuer: anybody on the way'],
  [company, { ...oidc, isuer: '' }, "did you mean 'issuer'"],
  [{ ...hook, name: 'filed' }, webhook, 'change it there'],
  [{ ...hook, name: 'a b' }, webhook, 'name: expected up to 64'],
  [hook, { ...webhook, url: 'https://example.com/[withheld]' }, 'url: give the value again'],
  [{ kind: 'ldap', name: 'second' } as const, {}, 'one LDAP server'],
])('a wrong table changes nothing: %#', async (which, table, message) => {
  const { control } = await open();
  await expect(control.set(which, table)).rejects.toMatchObject({
    code: 'InvalidArgument',
    message: expect.stringContaining(message) as string,
  });
  expect(await control.list()).toHaveLength(1);
});

test('the number of connections is limited', async () => {
  const { control } = await open();
  for (let at = 0; at < 32; at++) await control.set({ ...hook, name: `hook-${at}` }, webhook);
  await expect(control.set(hook, webhook)).rejects.toMatchObject({ code: 'LimitExceeded' });
});

test('after a change of the cluster secret, a connection is listed as ignored and can be set again', async () => {
  const before = await open();
  await before.control.set(hook, webhook);
  const { control } = await open(before.state, Buffer.alloc(32, 1));
  expect((await control.list())[1]?.problem).toContain("can't be decrypted");
  await control.set(hook, webhook);
  expect((await control.list())[1]?.problem).toBeNull();
});

test("a gateway that hasn't heard of a new destination yet queues its events", async () => {
  const [one, other] = await open().then(async (first) => [first, await open(first.state)] as const);
  await one.control.set(hook, webhook);
  const observe = events.observer!(
    {
      state: one.state,
      logger: quietLogger,
      clock: Date.now,
      randomBytes: (length) => Buffer.alloc(length),
    },
    { context: { identity: {}, settings: other.settings }, registry: new Registry() } as never,
  );
  const queued = async (name: string) => {
    const rule = {
      id: '1',
      kind: 'queue',
      arn: `arn:s3d:sqs::${name}:webhook`,
      events: ['s3:ObjectRemoved:*'],
      prefix: '',
      suffix: '',
    };
    const bucket = {
      name: 'b',
      owner: { id: '1' },
      settings: new Map([['notification', JSON.stringify([rule])]]),
    };
    const change = { event: 'ObjectRemoved:Delete', bucket, key: 'k', atMs: 1 } as unknown as ObjectChange;
    return (await observe(change)).operations;
  };
  expect(other.settings.current.notifications).toEqual([inFile]);
  expect(await queued('hook')).toHaveLength(1);
  expect(await queued('gone')).toEqual([]);
  other.settings.use(config, new Map([['notifications.hook', 'it is damaged']]));
  expect(await queued('hook')).toEqual([]);
});
