/** Says what becomes of MinIO's variables that `s3d server` doesn't read. No message shows a value. */
import type { Given } from '../../../provision/volumes/given.ts';
import { flagTable } from '../../../server/config/flags.ts';
import { UsageError } from '../../../server/errors.ts';
import { isOff } from './variables.ts';

interface Rule {
  /** Matches the name without `MINIO_`. */
  readonly name: RegExp;
  /** s3d's equivalent. */
  readonly instead: string;
  /** Returns whether the store would be less safe without this value. */
  readonly protects?: (value: string) => boolean;
}

const always = (): boolean => true;
const extra = (keys: string): string => `s3d has ${keys}, in the file that S3D_EXTRA_CONFIG names`;

/** The first rule that matches counts. */
const rules: readonly Rule[] = [
  {
    name: /^KMS_/,
    instead: extra('[encryption] key_file with keys in Vault, or key_command'),
    protects: always,
  },
  {
    name: /^IDENTITY_OPENID_(?:CONFIG_URL|CLIENT_|CLAIM_|ROLE_POLICY|DISPLAY_|SCOPES|REDIRECT_|VENDOR|KEYCLOAK_|ENABLE|COMMENT)/,
    instead: 'its provider is off or has no CONFIG_URL, or s3d needs no such setting',
  },
  {
    name: /^IDENTITY_LDAP_(?:SERVER_|SRV_|LOOKUP_|USER_DN_|GROUP_SEARCH_|TLS_|ENABLE|COMMENT)/,
    instead: 'LDAP is off or has no SERVER_ADDR, or s3d needs no such setting',
  },
  { name: /^IDENTITY_OPENID_/, instead: extra('[[oidc]]'), protects: always },
  { name: /^IDENTITY_LDAP_/, instead: extra('[ldap]'), protects: always },
  { name: /^IDENTITY_/, instead: extra('only [[oidc]] and [ldap] for logins'), protects: always },
  {
    name: /^(?:POLICY_|ACCESS_MANAGEMENT_|IAM_OPA_|IAM_JWKS_)/,
    instead: 's3d decides by its own policies alone',
    protects: always,
  },
  {
    name: /^AUDIT_WEBHOOK_/,
    instead: 'its webhook is off or has no ENDPOINT, or s3d has no such setting for it',
  },
  {
    name: /^AUDIT_/,
    instead: 's3d has MINIO_AUDIT_WEBHOOK_*, and logs each request to its standard output',
    protects: always,
  },
  { name: /^ETCD_/, instead: 's3d keeps users and buckets in its own database', protects: always },
  { name: /^LAMBDA_/, instead: 's3d does not transform objects' },
  { name: /^API_ROOT_ACCESS$/, instead: "s3d can't turn its first key off", protects: isOff },
  { name: /^CONFIG$/, instead: 'give the folders and addresses on the command line', protects: always },
  { name: /^INTERFACE$/, instead: 'give the address of that interface with --address', protects: always },
  { name: /^WORM$/, instead: 's3d has object lock for each bucket', protects: (value) => !isOff(value) },
  {
    name: /^NOTIFY_(?:KAFKA|AMQP|MQTT|REDIS|POSTGRES|NATS|WEBHOOK)_/,
    instead: 'its destination is off, or s3d has no such setting for it',
  },
  { name: /^NOTIFY_/, instead: `no events are sent there; ${extra('[[notifications]]')}` },
  { name: /^LOG(?:GER)?_/, instead: 's3d logs to its standard output' },
  { name: /^COMPRESS/, instead: extra('[compression]') },
  { name: /^PROMETHEUS_/, instead: "s3d's console keeps its own history of metrics" },
  { name: /^SERVER_URL$/, instead: extra('[proxy] s3_url') },
  { name: /^BROWSER_REDIRECT_URL$/, instead: extra('[admin] hosts') },
  {
    name: /^API_OBJECT_MAX_VERSIONS$/,
    instead: 'a key can have any number of versions; a quota or a lifecycle rule limits them',
  },
  { name: /^BROWSER_/, instead: "s3d's console has no such setting" },
  { name: /^(?:SCANNER|CRAWLER)_/, instead: "s3d has [scrub], which 's3d admin config set' changes" },
  { name: /^HEAL_/, instead: "s3d has [repair], which 's3d admin config set' changes" },
  { name: /^ILM_/, instead: extra('[lifecycle]') },
  { name: /^CACHE_/, instead: extra('[cache]') },
  { name: /^MEMLIMIT$/, instead: extra('memory') },
  { name: /^STORAGE_CLASS_/, instead: extra('[[storage_classes]]') },
  { name: /^ERASURE_SET_DRIVE_COUNT$/, instead: 's3d spreads objects over all disks' },
  { name: /^API_PORT_NUMBER$/, instead: 's3d has --address' },
  { name: /^CONSOLE_PORT_NUMBER$/, instead: 's3d has --console-address' },
  { name: /^API_/, instead: 's3d sets such limits by its memory and cores' },
  { name: /^(?:UPDATE|CALLHOME_|SUBNET_)/, instead: 's3d never calls its makers, and never updates itself' },
];

/** Kubernetes sets such variables in all pods beside a Service whose name begins with `minio`. */
function isServiceLink({ name, value }: Given): boolean {
  if (/_PORT$/.test(name) && /^(?:tcp|udp|sctp):\/\//.test(value)) return true;
  return /_SERVICE_(?:HOST$|PORT(?:_|$))|_PORT_\d+_(?:TCP|UDP|SCTP)(?:_ADDR|_PORT|_PROTO)?$/.test(name);
}

/** Returns whether the variable belongs to a provider or target that `..._ENABLE=off` has turned off. */
function isTurnedOff(name: string, all: readonly Given[]): boolean {
  const switches = all.flatMap((one) => {
    const [, part, target = ''] = /^(MINIO_[A-Z]+_[A-Z]+_)ENABLE(_.+)?$/.exec(one.name) ?? [];
    return part !== undefined && name.startsWith(part) ? { target, value: one.value } : [];
  });
  // Only a switch tells a target's name from the rest of a variable's. So one without a target's name counts only for itself.
  return switches.some(
    ({ target, value }) => isOff(value) && (target === '' ? name.endsWith('_ENABLE') : name.endsWith(target)),
  );
}

/**
 * Returns a line for each variable that has no effect.
 * @throws UsageError with a line for each one without which the store would be less safe
 */
export function otherVariables(unread: readonly Given[]): string[] {
  const notices: string[] = [];
  const refusals: string[] = [];
  for (const given of unread.filter((one) => !isServiceLink(one))) {
    const { name, value } = given;
    if (name === 'S3D_CONFIG')
      refusals.push(`${name} is set, but 's3d server' writes its own config; S3D_EXTRA_CONFIG adds to that`);
    else if (flagTable.some(({ env }) => name === `S3D_${env}`))
      notices.push(`${name} has no effect on 's3d server'`);
    // Many setups turn MinIO's search for updates off, and s3d has none.
    if (!name.startsWith('MINIO_') || (name === 'MINIO_UPDATE' && isOff(value))) continue;
    const rule = rules.find((one) => one.name.test(name.slice('MINIO_'.length)));
    if (rule?.protects?.(value) === true && !isTurnedOff(name, unread))
      refusals.push(
        `${name} can't be honoured, and the store may be less safe without it: ${rule.instead}. Remove the variable to start`,
      );
    else notices.push(`${name} has no effect: ${rule?.instead ?? 's3d has no such setting'}`);
  }
  if (refusals.length > 0) throw new UsageError(refusals.sort().join('\n'));
  return notices.sort();
}
