/** Makes tables of `[[notifications]]` from MinIO's variables. No message shows a value. */
import { resolve } from 'node:path';
import { unescape } from 'node:querystring';
import { given } from '../../../base/given.ts';
import { urlHost } from '../../../base/http/address.ts';
import { isTable } from '../../../base/text/declaration_problems.ts';
import type { Tables } from '../../../provision/plan/config_tables.ts';
import { destinationSchema } from '../../../server/config/notifications.ts';
import { missingNatsPackages } from '../../../backend/notifications/destinations/nats.ts';
import { nameWithType } from '../../../backend/notifications/minio_rules.ts';
import { targetsOf, webhookKeys, type Read, type ServiceReading } from './targets.ts';
import { isOff } from './variables.ts';

/** If destinations share a name, the kind listed first keeps it. Queues are keyed by name, so add new kinds at the end. */
const order = ['AMQP', 'KAFKA', 'MQTT', 'POSTGRES', 'REDIS', 'NATS', 'WEBHOOK'] as const;

const kinds: Readonly<
  Record<(typeof order)[number], (read: Read, authorities: string | undefined) => Tables>
> = {
  WEBHOOK: (read, authorities) => {
    const token = read('AUTH_TOKEN')?.trim();
    const authorization = token === undefined || /\s/.test(token) ? token : `Bearer ${token}`;
    return { type: 'webhook', ...webhookKeys(read, { authorization, authorities }) };
  },
  NATS: (read) => {
    const isOn = (name: string): boolean => !isOff(read(name) ?? 'off');
    const hasFiles =
      (read('CERT_AUTHORITY') ?? read('CLIENT_CERT') ?? read('USER_CREDENTIALS')) !== undefined;
    return {
      // The destination has neither NATS Streaming nor these files, and must not connect without them.
      type: isOn('STREAMING') || hasFiles || missingNatsPackages().length > 0 ? undefined : 'nats',
      servers: read('ADDRESS')
        ?.split(',')
        .map((server) => `${isOn('TLS') ? 'tls' : 'nats'}://${server}`),
      subject: read('SUBJECT'),
      token: read('TOKEN'),
      username: read('USERNAME'),
      password: read('PASSWORD'),
      jetstream: isOn('JETSTREAM'),
    };
  },
  KAFKA: (read) => {
    const isOn = (name: string): boolean => !isOff(read(name) ?? 'off');
    const path = (name: string): string | undefined => read(name) && resolve(read(name) ?? '');
    const mechanism = read('SASL_MECHANISM')?.replace(/^sha/, 'scram-sha-');
    return {
      type: 'kafka',
      servers: read('BROKERS')
        ?.split(',')
        .map((server) => `${isOn('TLS') ? 'tls' : 'kafka'}://${server.trim()}`),
      topic: read('TOPIC'),
      ...(isOn('SASL') && {
        sasl: mechanism,
        username: read('SASL_USERNAME'),
        password: read('SASL_PASSWORD'),
      }),
      ...(isOn('TLS') && {
        client_cert_file: path('CLIENT_TLS_CERT'),
        client_key_file: path('CLIENT_TLS_KEY'),
      }),
    };
  },
  AMQP: (read) => {
    const { origin, path, username = 'guest', password = 'guest' } = partsOf(read('URL'));
    const place = { vhost: path, exchange: read('EXCHANGE'), routing_key: read('ROUTING_KEY') };
    return { type: 'amqp', url: origin, username, password, ...place };
  },
  MQTT: (read) => ({
    type: 'mqtt',
    url: read('BROKER')
      ?.replace(/^tcp:/, 'mqtt:')
      .replace(/^(?:ssl|tls|tcps):/, 'mqtts:'),
    topic: read('TOPIC'),
    username: read('USERNAME'),
    password: read('PASSWORD'),
  }),
  REDIS: (read) => ({
    type: 'redis',
    url: `redis://${read('ADDRESS') ?? ''}`,
    key: read('KEY'),
    format: read('FORMAT')?.toLowerCase() ?? 'namespace',
    username: read('USER'),
    password: read('PASSWORD'),
  }),
  POSTGRES: (read) => ({
    type: 'postgresql',
    ...postgresKeys(read('CONNECTION_STRING') ?? ''),
    table: read('TABLE'),
    format: read('FORMAT')?.toLowerCase() ?? 'namespace',
  }),
};

/**
 * Returns the extra config with the destinations that variables turn on. One that s3d can't use gets a notice, and doesn't stop
 * the start.
 */
export function withDestinations(extra: Tables, { variables, notices, authorities }: ServiceReading): Tables {
  const { notifications = [] } = extra;
  if (!Array.isArray(notifications)) return extra;
  const tables: unknown[] = notifications.slice();
  const find = (name: string): Tables | undefined =>
    tables.filter(isTable).find((one) => one['name'] === name);
  for (const kind of order) {
    for (const target of targetsOf(variables, { subsystem: `NOTIFY_${kind}`, key: 'ENABLE' })) {
      if (isOff(target.read('ENABLE') ?? 'off')) continue;
      const keys = given(kinds[kind](target.read, authorities));
      const type = String(keys['type']);
      const name =
        (find(target.name)?.['type'] ?? type) === type ? target.name : nameWithType({ ...target, type });
      const problems =
        destinationSchema.safeParse({ name, ...keys }).error?.issues.map(({ path }) => String(path[0])) ?? [];
      const variable = target.variable('ENABLE');
      if (find(name) !== undefined)
        notices.push(`${variable} has no effect: another destination of events has the same name`);
      else if (problems.length > 0)
        notices.push(`${variable} has no effect: s3d can't use this destination's ${problems.join(', ')}`);
      else tables.push({ name, ...keys });
    }
  }
  return tables.length === 0 ? extra : { ...extra, notifications: tables };
}

function partsOf(text = ''): Partial<Record<'origin' | 'path' | 'username' | 'password', string>> {
  const url = URL.parse(text);
  if (url === null) return {};
  const [path, username, password] = [url.pathname.slice(1), url.username, url.password].map((part) =>
    part === '' ? undefined : unescape(part),
  );
  return { origin: `${url.protocol}//${url.host}`, ...given({ path, username, password }) };
}

/** Reads both forms of a connection string: a URL, and `NAME=VALUE` pairs. Any TLS is verified. */
function postgresKeys(text: string): Tables {
  const isUrl = /^postgres(?:ql)?:/.test(text);
  const pairs = [...text.matchAll(/(?:^|\s)(\w+)=(?:'((?:[^'\\]|\\.)*)'|(\S*))/g)].map(
    ([, name = '', quoted, plain = '']): [string, string] => [
      name,
      (quoted ?? plain).replace(/\\(.)/g, '$1'),
    ],
  );
  const values = new Map(isUrl ? URL.parse(text)?.searchParams : pairs);
  const url = isUrl ? partsOf(text.replace(/^postgresql:/, 'postgres:')) : {};
  const path = (name: string): string | undefined => values.get(name) && resolve(values.get(name) ?? '');
  const username = url.username ?? values.get('user');
  return {
    url:
      url.origin ?? `postgres://${urlHost(values.get('host') ?? 'localhost')}:${values.get('port') ?? 5432}`,
    database: url.path ?? values.get('dbname') ?? username,
    username,
    password: url.password ?? values.get('password'),
    ...(values.get('sslmode') === 'disable'
      ? { sslmode: 'disable' }
      : { ca_file: path('sslrootcert'), client_cert_file: path('sslcert'), client_key_file: path('sslkey') }),
  };
}
