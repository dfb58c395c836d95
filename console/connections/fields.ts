import type { Connection } from '../../admin/connections/api.ts';

export type Table = Connection['table'];

/** A key of a connection's table, as its form shows it. */
export interface Field {
  readonly key: string;
  readonly label: string;
  readonly hint?: string;
  readonly example?: string;
  readonly type?: 'secret' | 'list' | 'number' | 'pem';
  /** The allowed values. The first is the default. */
  readonly choices?: readonly string[];
  readonly pattern?: string;
  readonly isRequired?: true;
}

/** Something that can be added: a kind of table, with the keys that tell it from others of that kind. */
export interface Variant {
  readonly title: string;
  readonly kind: Connection['kind'];
  readonly fixed: Table;
  readonly fields: readonly Field[];
  /** Fields that say to whom a rule applies. Without them, the table has no rules. */
  readonly ruleFields?: readonly Field[];
}

const name: Field = {
  key: 'name',
  label: 'Name',
  hint: 'Lower-case letters, digits and hyphens.',
  // The name becomes part of a path, from which the browser would drop `.` and `..`.
  pattern: '[\\w\\-]+',
  isRequired: true,
};
const label: Field = { key: 'label', label: 'Name on the login page' };

const login: readonly Field[] = [
  { key: 'username', label: 'User name' },
  { key: 'password', label: 'Password', type: 'secret' },
  { key: 'ca', label: 'CA of the server', hint: 'In PEM format. A public CA needs no entry.', type: 'pem' },
  { key: 'client_cert', label: 'Client certificate', type: 'pem' },
  { key: 'client_key', label: 'Its key', type: 'pem' },
];

function broker(title: string, type: string, fields: readonly Field[]): Variant {
  return { title, kind: 'notifications', fixed: { type }, fields: [name, ...fields, ...login] };
}

function server(example: string): Field {
  return { key: 'url', label: 'URL', example, isRequired: true };
}

export const destinations: readonly Variant[] = [
  {
    title: 'webhook',
    kind: 'notifications',
    fixed: { type: 'webhook' },
    fields: [
      name,
      { key: 'url', label: 'URL', example: 'https://example.com/events', isRequired: true },
      { key: 'authorization', label: 'Authorization header', type: 'secret' },
    ],
  },
  {
    title: 'NATS server',
    kind: 'notifications',
    fixed: { type: 'nats' },
    fields: [
      name,
      {
        key: 'servers',
        label: 'Servers',
        example: 'tls://nats.example.com:4222',
        type: 'list',
        isRequired: true,
      },
      { key: 'subject', label: 'Subject', hint: 'A JetStream stream must listen on it.', isRequired: true },
      { key: 'token', label: 'Token', type: 'secret' },
    ],
  },
  broker('Kafka topic', 'kafka', [
    {
      key: 'servers',
      label: 'Servers',
      hint: 'Without TLS, write kafka://.',
      example: 'tls://kafka.example.com:9093',
      type: 'list',
      isRequired: true,
    },
    { key: 'topic', label: 'Topic', isRequired: true },
    { key: 'sasl', label: 'SASL mechanism', choices: ['plain', 'scram-sha-256', 'scram-sha-512'] },
  ]),
  broker('AMQP exchange', 'amqp', [
    server('amqps://rabbitmq.example.com:5671'),
    { key: 'vhost', label: 'Virtual host', example: '/' },
    { key: 'exchange', label: 'Exchange', hint: 'A queue must be bound to it.' },
    { key: 'routing_key', label: 'Routing key', hint: 'Without an exchange, the name of a queue.' },
  ]),
  broker('MQTT topic', 'mqtt', [
    server('mqtts://mqtt.example.com:8883'),
    { key: 'topic', label: 'Topic', isRequired: true },
  ]),
  broker('Redis key', 'redis', [
    server('rediss://redis.example.com:6380'),
    { key: 'database', label: 'Database', example: '0', type: 'number', pattern: '\\d+' },
    { key: 'key', label: 'Key', isRequired: true },
    {
      key: 'format',
      label: 'Format',
      hint: 'access is a list of events, and namespace a hash of objects.',
      choices: ['stream', 'access', 'namespace'],
    },
  ]),
  broker('PostgreSQL table', 'postgresql', [
    server('postgres://db.example.com:5432'),
    { key: 'sslmode', label: 'TLS', choices: ['verify-full', 'disable'] },
    { key: 'database', label: 'Database', isRequired: true },
    { key: 'table', label: 'Table', hint: 'It is created if it is missing.', isRequired: true },
    {
      key: 'format',
      label: 'Format',
      hint: 'access has a row for each event, and namespace one for each object.',
      choices: ['access', 'namespace'],
    },
  ]),
];

export const providers: readonly Variant[] = [
  {
    title: 'OIDC provider',
    kind: 'oidc',
    fixed: {},
    fields: [
      name,
      label,
      {
        key: 'issuer',
        label: 'Issuer',
        hint: 'Give each login service a provider of its own. If you change this to another service, its people may get the keys of the present ones.',
        example: 'https://login.example.com/realms/staff',
        isRequired: true,
      },
      {
        key: 'client_id',
        label: 'Client ID',
        hint: `Register this redirect address: ${location.origin}/console/callback`,
      },
      { key: 'client_secret', label: 'Client secret', type: 'secret' },
      { key: 'scopes', label: 'Scopes', example: 'profile, email', type: 'list' },
      { key: 'policy_claim', label: 'Claim with names of policies', hint: 'With it, you need no rules.' },
      {
        key: 'context_claims',
        label: 'Claims for conditions',
        hint: 'Policies can test these context_claims as jwt:NAME. Your list replaces the default.',
        example: 'preferred_username, email, groups',
        type: 'list',
      },
    ],
    ruleFields: [
      { key: 'claim', label: 'Claim', example: 'groups' },
      { key: 'value', label: 'Has the value', isRequired: true },
    ],
  },
  {
    title: 'LDAP server',
    kind: 'ldap',
    fixed: {},
    fields: [
      label,
      { key: 'url', label: 'URL', example: 'ldaps://ldap.example.com', isRequired: true },
      { key: 'bind_dn', label: 'DN that looks people up' },
      { key: 'bind_password', label: 'Its password', type: 'secret' },
      { key: 'user_base', label: 'DN below which people are', isRequired: true },
      { key: 'user_filter', label: 'Filter for a person', example: '(uid={username})' },
      { key: 'name_attribute', label: 'Attribute with the user name', example: 'uid' },
      { key: 'group_base', label: 'DN below which groups are' },
      { key: 'group_filter', label: 'Filter for their groups', example: '(member={dn})' },
    ],
    ruleFields: [{ key: 'dn', label: 'DN of a group or person, or *', isRequired: true }],
  },
];

export const rightsFields: readonly Field[] = [
  { key: 'policies', label: 'Gets the policies', example: 'AmazonS3ReadOnlyAccess', type: 'list' },
  { key: 'groups', label: 'Joins the groups', type: 'list' },
];

export function textOf(value: unknown): string {
  if (typeof value === 'number') return String(value);
  return Array.isArray(value) ? value.join(', ') : typeof value === 'string' ? value : '';
}

/** Returns the table with what was typed into the fields. Keys that the form doesn't show stay as they are. */
export function withTyped(table: Table, fields: readonly Field[], typed: (key: string) => string): Table {
  const values = fields.map(({ key, type }): [string, unknown] => {
    const text = type === 'secret' ? typed(key) : typed(key).trim();
    const before = textOf(table[key]);
    // A browser changes the line ends in a text area.
    if (type === 'pem' ? text.replaceAll('\r', '') === before.replaceAll('\r', '').trim() : text === before)
      return [key, table[key]];
    if (text === '') return [key, undefined];
    return [
      key,
      type === 'list' ? text.split(/[\s,]+/).filter(Boolean) : type === 'number' ? Number(text) : text,
    ];
  });
  return { ...table, ...Object.fromEntries(values) };
}
