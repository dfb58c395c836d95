/** Tables of the config that administrators can also add at run time: `[[notifications]]`, `[[oidc]]` and `[ldap]`. */
import type { Connection, ConnectionName } from '../../admin/connections/api.ts';
import { missingNatsPackages } from '../../backend/notifications/destinations/nats.ts';
import { visibleLine } from '../../base/text/visible_text.ts';
import { UsageError } from '../errors.ts';
import type { Config } from './config.ts';
import { checkProviders } from './identity.ts';
import { describeIssues } from './issues.ts';
import { configSchema } from './schema.ts';

type Table = Connection['table'];

/** Keys that would let an administrator's key send a host's files or environment to another server, or loosen checks. */
const onlyInFiles = /_file$|_env$|^(?:jwks_url|minio|userinfo|tls_skip_verify)$/;

/** Returns the key of a connection among the stored values. */
export function connectionKey({ kind, name }: ConnectionName): string {
  return `${kind}.${name}`;
}

/** Returns undefined for the key of another stored value. */
export function connectionOfKey(key: string): ConnectionName | undefined {
  const [, kind, name = ''] = /^(notifications|oidc|ldap)\.(.+)$/.exec(key) ?? [];
  return kind === undefined ? undefined : { kind: kind as Connection['kind'], name };
}

export function connectionsOf(config: Config): (ConnectionName & { readonly table: Table })[] {
  return [
    ...config.notifications.map((table) => ({ kind: 'notifications', name: table.name, table }) as const),
    ...config.oidc.map((table) => ({ kind: 'oidc', name: table.name, table }) as const),
    ...(config.ldap === undefined ? [] : [{ kind: 'ldap', name: 'ldap', table: config.ldap } as const]),
  ];
}

/**
 * Returns the config with one more table, which is written and checked like one in the file.
 * @throws UsageError with the keys that are wrong
 */
export function withConnection(config: Config, which: ConnectionName, table: Table): Config {
  const { kind, name } = which;
  if (connectionsOf(config).some((other) => connectionKey(other) === connectionKey(which)))
    throw new UsageError('the config file has a table of this name; change it there');
  if (kind === 'ldap' && name !== 'ldap')
    throw new UsageError('there is one LDAP server, and its name is ldap');
  if ('name' in table && table['name'] !== name) throw new UsageError('name: differs from that in the path');
  const local = Object.keys(table).find((key) => onlyInFiles.test(key));
  if (local !== undefined)
    throw new UsageError(`${visibleLine(local)}: only a config file may have this key`);

  const settings = { version: config.version, [kind]: kind === 'ldap' ? table : [{ ...table, name }] };
  const { data, error } = configSchema.safeParse(settings);
  const problems = error === undefined ? [] : describeIssues(error.issues, settings);
  if (data !== undefined) checkProviders(data, (key, text) => problems.push(`${key}: ${text}`));
  if (data?.notifications[0]?.type === 'nats' && missingNatsPackages().length > 0)
    problems.push(`type: "nats" needs these packages beside s3d: ${missingNatsPackages().join(' ')}`);
  if (data === undefined || problems.length > 0)
    throw new UsageError(problems.map((line) => line.replace(/^\w+(?:\[0\])?(?:\.|: )/, '')).join('; '));
  return {
    ...config,
    notifications: [...config.notifications, ...data.notifications],
    oidc: [...config.oidc, ...data.oidc],
    ldap: config.ldap ?? data.ldap,
  };
}
