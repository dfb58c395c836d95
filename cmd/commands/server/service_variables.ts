/** Makes the tables for sign-in and audits from MinIO's variables. No message shows a value. */
import { resolve } from 'node:path';
import { isTable } from '../../../base/text/declaration_problems.ts';
import { accountId, mergeTables, type Tables } from '../../../provision/plan/config_tables.ts';
import { ldapSchema, oidcSchema } from '../../../server/config/identity.ts';
import { auditWebhookSchema } from '../../../server/config/notifications.ts';
import { UsageError } from '../../../server/errors.ts';
import { withDestinations } from './notify_variables.ts';
import { checked, targetsOf, webhookKeys, type ServiceReading, type Target } from './targets.ts';
import { secondsOf } from './upload_variables.ts';
import { isOff } from './variables.ts';

const maxSessionS = 12 * 3600;
/** The claims that MinIO's policies can test, beside `sub`, `iss` and `aud`. */
const policyClaims = [
  'preferred_username email groups upn name given_name family_name middle_name nickname profile picture',
  'website gender birthdate phone_number address scope client_id jti',
].flatMap((names) => names.split(' '));

/**
 * Returns the extra config with the destinations, providers and audit webhooks of the variables.
 * @throws UsageError
 */
export function withServices(extra: Tables, reading: ServiceReading): Tables {
  const { variables } = reading;
  const enabled = (subsystem: string, key: string): Target[] =>
    targetsOf(variables, { subsystem, key }).filter((target) => target.isOn('ENABLE', true));
  const oidc = enabled('IDENTITY_OPENID', 'CONFIG_URL').map((target) => oidcTable(target, reading));
  const directory = enabled('IDENTITY_LDAP', 'SERVER_ADDR').find(({ name }) => name === '_');
  if (directory !== undefined && 'ldap' in extra)
    throw new UsageError(
      "there are both MinIO's settings for LDAP and [ldap]; remove the table, or set MINIO_IDENTITY_LDAP_ENABLE=off",
    );
  const audits = targetsOf(variables, { subsystem: 'AUDIT_WEBHOOK', key: 'ENDPOINT' })
    .filter((target) => target.isOn('ENABLE'))
    .map((target) => auditTable(target, reading));
  const hosts = oidc.flatMap(({ redirect_uri: uri }) => (typeof uri === 'string' ? new URL(uri).host : []));
  const duration = variables.get('STS_DURATION');
  const ofSts = duration === undefined ? {} : { minio: { sts_duration: `${secondsOf(duration)}s` } };
  return {
    ...withDestinations(mergeTables(ofSts, extra), reading),
    ...(oidc.length > 0 && { oidc: [extra['oidc'] ?? [], oidc].flat() }),
    ...(directory && { ldap: ldapTable(directory, reading) }),
    ...(audits.length > 0 && { audit_webhooks: [extra['audit_webhooks'] ?? [], audits].flat() }),
    ...consoleTable(extra, { variables, hosts }),
  };
}

/** @param options.hosts the names to which providers send browsers back */
function consoleTable(
  { admin = {} }: Tables,
  { variables, hosts }: Pick<ServiceReading, 'variables'> & { readonly hosts: readonly string[] },
): Tables {
  const duration = variables.get('BROWSER_SESSION_DURATION');
  if (!isTable(admin) || (duration === undefined && hosts.length === 0)) return {};
  // MinIO's console also takes days.
  const seconds = duration && (/^\d+d/.test(duration.value) ? Infinity : secondsOf(duration));
  return {
    admin: {
      ...(seconds !== undefined &&
        seconds < maxSessionS && { session_duration: `${Math.max(60, seconds)}s` }),
      ...admin,
      hosts: [...new Set([admin['hosts'] ?? [], hosts].flat())],
    },
  };
}

function oidcTable(target: Target, { variables, authorities }: ServiceReading): Tables {
  const { read, isOn } = target;
  if (read('KEYCLOAK_ADMIN_URL') !== undefined)
    refuseUnlessOff(target, {
      key: 'VENDOR',
      reason:
        "s3d doesn't ask Keycloak whom it has removed, so their sessions and keys last until they expire",
    });
  const listOf = (key: string): string[] | undefined =>
    read(key)
      ?.split(',')
      .map((one) => one.trim())
      .filter(Boolean);
  const roles = listOf('ROLE_POLICY');
  const claim = (read('CLAIM_PREFIX') ?? '') + (read('CLAIM_NAME') ?? 'policy');
  // MinIO refuses this too. The role would admit people whom the claim was meant to keep out.
  if (roles !== undefined && (read('CLAIM_NAME') ?? 'policy') !== 'policy')
    throw new UsageError(
      `keep one of ${target.variable('ROLE_POLICY')} and ${target.variable('CLAIM_NAME')}`,
    );
  const browser = variables.get('BROWSER_REDIRECT_URL')?.value.replace(/\/$/, '');
  const url = read('CONFIG_URL');
  const table = {
    name:
      target.name === '_' ? 'openid' : `openid-${target.name.toLowerCase().replace(/\W/g, '-')}`.slice(0, 32),
    label: read('DISPLAY_NAME'),
    minio: true,
    issuer: url,
    allow_http: url?.startsWith('http:'),
    ca_file: authorities,
    account_id: accountId,
    client_id: read('CLIENT_ID') ?? '',
    client_secret: read('CLIENT_SECRET'),
    scopes: listOf('SCOPES'),
    ...(roles === undefined ? { policy_claim: claim } : { role_policies: roles }),
    context_claims: policyClaims,
    userinfo: isOn('CLAIM_USERINFO'),
    redirect_uri: read('REDIRECT_URI') ?? (browser && `${browser}/oauth_callback`),
  };
  return checked(table, { schema: oidcSchema.unwrap().element, target });
}

function ldapTable(target: Target, { notices, authorities }: ServiceReading): Tables {
  const { read, isOn } = target;
  refuseUnlessOff(target, {
    key: 'SRV_RECORD_NAME',
    reason: `s3d needs the server itself in ${target.variable('SERVER_ADDR')}`,
  });
  const filterOf = (key: string): string | undefined =>
    read(key)?.trim().replaceAll('%s', '{username}').replaceAll('%d', '{dn}');
  const address = read('SERVER_ADDR') ?? '';
  const [isPlain, startsTls, skips] = [
    isOn('SERVER_INSECURE'),
    isOn('SERVER_STARTTLS'),
    isOn('TLS_SKIP_VERIFY'),
  ];
  if (skips)
    notices.push(`${target.variable('TLS_SKIP_VERIFY')} is on, so anybody on the way can read passwords`);
  const [dn, password] = [read('LOOKUP_BIND_DN'), read('LOOKUP_BIND_PASSWORD')];
  const [groupBase, groupFilter] = [read('GROUP_SEARCH_BASE_DN'), filterOf('GROUP_SEARCH_FILTER')];
  const table = {
    minio: true,
    // MinIO takes this port also without TLS.
    url: `${isPlain || startsTls ? 'ldap' : 'ldaps'}://${address}${/:\d+$/.test(address) ? '' : ':636'}`,
    start_tls: startsTls,
    tls_skip_verify: skips,
    ca_file: authorities,
    account_id: accountId,
    ...(password !== undefined && { bind_dn: dn ?? '', bind_password: password }),
    user_base: read('USER_DN_SEARCH_BASE_DN'),
    user_filter: filterOf('USER_DN_SEARCH_FILTER') ?? '',
    ...((groupBase ?? groupFilter) !== undefined && {
      group_base: groupBase ?? '',
      group_filter: groupFilter ?? '',
    }),
  };
  return checked(table, { schema: ldapSchema, target });
}

function auditTable(target: Target, { authorities }: ServiceReading): Tables {
  const { name, read } = target;
  const [batch, queue, folder] = [read('BATCH_SIZE'), read('QUEUE_SIZE'), read('QUEUE_DIR')];
  const table = {
    name,
    ...webhookKeys(read, { authorization: read('AUTH_TOKEN'), authorities }),
    batch_size: batch && Number(batch),
    queue_size: queue && Number(queue),
    queue_dir: folder && resolve(folder),
  };
  return checked(table, { schema: auditWebhookSchema, target });
}

/** The value `off` also overrides one in MinIO's stored config. */
function refuseUnlessOff(target: Target, { key, reason }: Readonly<Record<'key' | 'reason', string>>): void {
  if (!isOff(target.read(key) ?? 'off'))
    throw new UsageError(`${target.variable(key)} can't be honoured: ${reason}. Set it to off to start`);
}
