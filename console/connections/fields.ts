import type { Connection } from '../../admin/connections/api.ts';

export type Table = Connection['table'];

/** A key of a connection's table, as its form shows it. */
export interface Field {
  readonly key: string;
  readonly label: string;
  readonly hint?: string;
  readonly example?: string;
  readonly type?: 'secret' | 'list';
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
  return Array.isArray(value) ? value.join(', ') : typeof value === 'string' ? value : '';
}

/** Returns the table with what was typed into the fields. Keys that the form doesn't show stay as they are. */
export function withTyped(table: Table, fields: readonly Field[], typed: (key: string) => string): Table {
  const values = fields.map(({ key, type }): [string, unknown] => {
    const text = type === 'secret' ? typed(key) : typed(key).trim();
    if (text === textOf(table[key])) return [key, table[key]];
    return [key, text === '' ? undefined : type === 'list' ? text.split(/[\s,]+/).filter(Boolean) : text];
  });
  return { ...table, ...Object.fromEntries(values) };
}
