/** Schema of `[[notifications]]`: the destinations of events. */
import { z } from 'zod';
import { parseAddress, type HostPort } from '../../base/http/address.ts';

const text = z.string().min(1);

const name = z
  .string()
  .regex(/^[A-Za-z0-9_-]{1,64}$/, 'expected up to 64 letters, digits, - and _ (it stands in an ARN)')
  .describe('Name in the ARN `arn:s3d:sqs::NAME:TYPE`');

function kind<Type extends string>(type: Type): { name: typeof name; type: z.ZodLiteral<Type> } {
  return { name, type: z.literal(type).describe('Kind of destination') };
}

/** Schemes of brokers, with their usual ports. */
const schemes: Readonly<Record<string, { readonly port: number; readonly isTls: boolean } | undefined>> = {
  kafka: { port: 9092, isTls: false },
  tls: { port: 9093, isTls: true },
  amqp: { port: 5672, isTls: false },
  amqps: { port: 5671, isTls: true },
  mqtt: { port: 1883, isTls: false },
  mqtts: { port: 8883, isTls: true },
  redis: { port: 6379, isTls: false },
  rediss: { port: 6380, isTls: true },
  postgres: { port: 5432, isTls: false },
};

/** Parses `SCHEME://HOST` or `SCHEME://HOST:PORT`. Returns undefined for anything else. */
export function parseBrokerUrl(
  url: string,
): { readonly server: HostPort; readonly isTls: boolean } | undefined {
  const [, scheme = '', host, port] = /^([a-z]+):\/\/([\w.-]+|\[[\da-f:]+\])(?::(\d+))?$/.exec(url) ?? [];
  const usual = Object.hasOwn(schemes, scheme) ? schemes[scheme] : undefined;
  const server = usual && parseAddress(`${host}:${port ?? usual.port}`);
  return server && { server, isTls: usual.isTls };
}

/** The login has keys of its own, so that the address can be shown. */
function brokerUrl(...allowed: readonly string[]): z.ZodString {
  const forms = allowed.map((scheme) => `${scheme}://HOST:PORT`);
  return z
    .string()
    .refine(
      (url) => allowed.some((scheme) => url.startsWith(`${scheme}:`)) && parseBrokerUrl(url) !== undefined,
      `expected ${forms.join(' or ')}, without a login or a path`,
    )
    .describe(`Server, as ${forms.map((form) => `\`${form}\``).join(' or ')}`);
}

const pem = z.string().regex(/-----BEGIN /, 'expected text in PEM format');
/** Certificates are shown in the API and in diagnoses, and many PEM files have their key too. */
const certificates = pem.refine(
  (value) => !value.includes('PRIVATE KEY-----'),
  'has a private key, which would be shown; give only certificates here',
);
/** AMQP has one byte for the length of a name. */
const amqpName = z.string().refine((value) => Buffer.byteLength(value) <= 255, 'expected at most 255 bytes');

const login = {
  username: text.optional().describe('User name'),
  password: text.optional().describe('Password'),
  password_file: text.optional().describe('File with the password'),
  ca: certificates.optional().describe('CA of the server, in PEM format. Default: those of Node.js'),
  ca_file: text.optional().describe('File with that CA'),
  client_cert: certificates.optional().describe('Certificate that s3d shows to the server, in PEM format'),
  client_cert_file: text.optional().describe('File with that certificate'),
  client_key: pem.optional().describe('Key of that certificate, in PEM format'),
  client_key_file: text.optional().describe('File with that key'),
};

const webhook = {
  url: z
    .url({ protocol: /^https?$/, error: 'expected an http or https URL' })
    .describe('Where events are posted'),
  authorization: text.optional().describe('Value of the Authorization header'),
  ca_file: text
    .optional()
    .describe('CA of the server, or a folder `CAs` that adds to the default: those of Node.js'),
  client_cert_file: text.optional().describe('File with a certificate that s3d shows to the server'),
  client_key_file: text.optional().describe('File with its key'),
};

/** Schema of one table of `[[audit_webhooks]]`. */
export const auditWebhookSchema = z.strictObject({
  name: text.describe('Name in the log and in metrics'),
  ...webhook,
  url: webhook.url.describe('Where entries are posted'),
  batch_size: z.int().min(1).default(1).describe('Most entries in one request, each on a line'),
  queue_size: z
    .int()
    .min(1)
    .default(100_000)
    .describe('Most entries that wait, within 32 MiB of memory or 1 GiB in `queue_dir`'),
  queue_dir: text
    .optional()
    .describe('Folder in which waiting entries outlast a restart. Default: they wait in memory'),
});

const anyDestination = z.discriminatedUnion('type', [
  z.strictObject({ ...kind('webhook'), ...webhook }),
  z.strictObject({
    ...kind('nats'),
    servers: z.array(text).min(1).describe('Servers, as `nats://HOST:PORT` or `tls://HOST:PORT`'),
    subject: text.describe('Subject of the messages'),
    token: text.optional().describe('Token for the servers'),
    username: login.username,
    password: login.password,
    jetstream: z
      .boolean()
      .optional()
      .describe('With `false`, no stream must store the events, so they can get lost'),
  }),
  z.strictObject({
    ...kind('kafka'),
    servers: z
      .array(brokerUrl('kafka', 'tls'))
      .min(1)
      .describe('Bootstrap servers, as `kafka://HOST:PORT` or `tls://HOST:PORT`'),
    topic: z
      .string()
      .regex(/^[\w.-]{1,249}$/, 'expected up to 249 letters, digits, ., - and _')
      .describe('Topic of the messages'),
    sasl: z
      .enum(['plain', 'scram-sha-256', 'scram-sha-512'])
      .default('plain')
      .describe('How `username` logs in'),
    ...login,
  }),
  z.strictObject({
    ...kind('amqp'),
    url: brokerUrl('amqp', 'amqps'),
    vhost: amqpName.min(1).default('/').describe('Virtual host'),
    exchange: amqpName
      .default('')
      .describe('An exchange that exists. Without it, `routing_key` names a queue'),
    routing_key: amqpName.default('').describe('Routing key of the messages'),
    ...login,
  }),
  z.strictObject({
    ...kind('mqtt'),
    url: brokerUrl('mqtt', 'mqtts'),
    topic: z
      .string()
      .regex(/^[^#+\p{Cc}]{1,1024}$/u, 'expected up to 1024 characters, without the wildcards + and #')
      .describe('Topic of the messages'),
    ...login,
  }),
  z.strictObject({
    ...kind('redis'),
    url: brokerUrl('redis', 'rediss'),
    database: z.int().min(0).max(65_535).default(0).describe('Number of the database'),
    key: text.describe('Key of the stream, list or hash'),
    format: z
      .enum(['stream', 'access', 'namespace'])
      .default('stream')
      .describe('A stream of events, a list of them, or a hash with the last event of each object'),
    ...login,
  }),
  z.strictObject({
    ...kind('postgresql'),
    url: brokerUrl('postgres'),
    sslmode: z.enum(['verify-full', 'disable']).default('verify-full').describe('Whether TLS is used'),
    database: text.describe('Name of the database'),
    table: z
      .string()
      .regex(
        /^(?:[a-z_]\w{0,62}\.)?[a-z_]\w{0,62}$/i,
        'expected TABLE or SCHEMA.TABLE, of letters, digits and _',
      )
      .describe('Table, which is created if it is missing'),
    format: z
      .enum(['access', 'namespace'])
      .default('access')
      .describe('A row for each event, or one with the last event of each object'),
    ...login,
  }),
]);

export type DestinationConfig = z.output<typeof anyDestination>;
export type BrokerConfig = Exclude<DestinationConfig, { type: 'webhook' | 'nats' }>;

export function isBroker(config: DestinationConfig): config is BrokerConfig {
  return config.type !== 'webhook' && config.type !== 'nats';
}

export function usesTls(config: BrokerConfig): boolean {
  if (config.type === 'postgresql') return config.sslmode !== 'disable';
  return (config.type === 'kafka' ? config.servers : [config.url]).some((url) => parseBrokerUrl(url)?.isTls);
}

export const destinationSchema = anyDestination.superRefine((config, context) => {
  if (isBroker(config))
    checkBroker(config, (key, message) => context.addIssue({ code: 'custom', path: [key], message }));
});

/** Reports keys that would have no effect, because they would let an operator believe in a protection that isn't there. */
function checkBroker(config: BrokerConfig, report: (key: string, message: string) => void): void {
  const has = (key: 'password' | 'ca' | 'client_cert' | 'client_key'): boolean =>
    (config[key] ?? config[`${key}_file`]) !== undefined;
  for (const key of ['password', 'ca', 'client_cert', 'client_key'] as const) {
    if (config[key] !== undefined && config[`${key}_file`] !== undefined)
      report(key, `give either this or ${key}_file`);
    if (key !== 'password' && has(key) && !usesTls(config))
      report(
        config[key] === undefined ? `${key}_file` : key,
        'has no effect, because this destination does not use TLS',
      );
  }
  if (has('client_cert') !== has('client_key'))
    report('client_cert', 'needs client_key, and the other way round');
  const { type, username } = config;
  if (type === 'kafka' && usesTls(config) && config.servers.some((url) => url.startsWith('kafka:')))
    report('servers', 'either all or none must have tls://');
  if (type === 'amqp' && config.exchange === '' && config.routing_key === '')
    report('exchange', 'give an exchange, or the name of a queue as routing_key');
  const needsUser =
    type === 'postgresql' || (has('password') ? type !== 'redis' : type === 'amqp' && !has('client_cert'));
  if (username === undefined && needsUser) report('username', 'is needed to log in');
  if (username !== undefined && !has('password') && type !== 'postgresql' && type !== 'mqtt')
    report('password', 'is needed with a user name');
}
