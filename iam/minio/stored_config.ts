/** Reads the config that `mc admin config set` and `mc idp` have stored on MinIO's disks. */
import { z } from 'zod';
import { ownText } from '../../base/files/text_file.ts';
import type { SystemObjects } from './stored_users.ts';

/** A subsystem, the key that turns it on, and what its loss means. */
const protections = [
  ['identity_openid', 'config_url', "people can't sign in by OpenID; add [[oidc]] to the config"],
  ['identity_ldap', 'server_addr', "people can't sign in by LDAP; add [ldap] to the config"],
  ['identity_plugin', 'url', 's3d has no plugin for signing in'],
  ['policy_plugin', 'url', 'no plugin decides about access here, only the policies; check them'],
  ['policy_opa', 'url', 'no OPA decides about access here, only the policies; check them'],
  ['etcd', 'endpoints', "the users in etcd are not imported; use 's3d admin user import'"],
  ['kms_kes', 'endpoint', 'no key service holds the keys here; see [encryption] of the config'],
  ['kms_vault', 'endpoint', 'no key service holds the keys here; see [encryption] of the config'],
  ['audit_webhook', 'endpoint', 'no audit records are sent there'],
  ['audit_kafka', 'brokers', 'no audit records are sent there'],
] as const;

const settings = z.array(z.object({ key: z.string(), value: z.string() })).nullable();
const config = z.record(z.string(), z.record(z.string(), settings).nullable());

/** The protections that `storedVariables` carries over. */
export const carriedProtections: readonly string[] = ['identity_openid', 'identity_ldap', 'audit_webhook'];

/** Single settings that are carried over: subsystem, key, MinIO's default, and variable. Of two for one variable, the last counts. */
const singleSettings = [
  ['api', 'cors_allow_origin', '*', 'API_CORS_ALLOW_ORIGIN'],
  ['api', 'stale_uploads_expiry', '24h', 'API_STALE_UPLOADS_EXPIRY'],
  ['api', 'stale_uploads_cleanup_interval', '6h', 'API_STALE_UPLOADS_CLEANUP_INTERVAL'],
  ['region', 'name', '', 'REGION_NAME'],
  ['site', 'region', '', 'REGION_NAME'],
] as const;

type Objects = Pick<SystemObjects, 'read'>;

/** Returns undefined if the config has an unknown form. */
async function readConfig(objects: Objects): Promise<z.output<typeof config> | undefined> {
  const bytes = await objects.read('config/config.json');
  try {
    return bytes === undefined ? {} : config.parse(JSON.parse(ownText(bytes)));
  } catch {
    // The parser's message can quote a secret.
    return undefined;
  }
}

/** Returns the settings that `s3d server` can use, as the variables that would set them. */
export async function storedVariables(objects: Objects): Promise<Record<string, string>> {
  const stored = (await readConfig(objects)) ?? {};
  const variables: Record<string, string> = {};
  for (const [subsystem, key, usual, name] of singleSettings) {
    const value = stored[subsystem]?.['_']?.find((one) => one.key === key)?.value ?? '';
    if (value !== '' && value !== usual) variables[`MINIO_${name}`] = value;
  }
  for (const [subsystem, targets] of Object.entries(stored)) {
    if (!subsystem.startsWith('notify_') && !carriedProtections.includes(subsystem)) continue;
    const mainKey = protections.find(([name]) => name === subsystem)?.[1];
    for (const [target, list] of Object.entries(targets ?? {})) {
      const given = list?.filter(({ value }) => value !== '') ?? [];
      // MinIO stores each subsystem with its defaults.
      if (!given.some(({ key, value }) => key === mainKey || (key === 'enable' && value !== 'off'))) continue;
      for (const { key, value } of given)
        variables[`MINIO_${subsystem}_${key}`.toUpperCase() + (target === '_' ? '' : `_${target}`)] = value;
    }
  }
  return variables;
}

/** Returns the parity of the standard storage class, if one is stored. */
export async function storedParity(objects: Objects): Promise<number | undefined> {
  const stored = (await readConfig(objects))?.['storage_class']?.['_'];
  const [, shards] = /^EC:(\d{1,3})$/.exec(stored?.find(({ key }) => key === 'standard')?.value ?? '') ?? [];
  return shards === undefined ? undefined : Number(shards);
}

/**
 * Returns a line for each setting that protects something and doesn't apply here. No line has a value, which could be a secret.
 * @param carried the subsystems that do apply
 */
export async function lostProtections(objects: Objects, carried: readonly string[] = []): Promise<string[]> {
  const stored = await readConfig(objects);
  if (stored === undefined) {
    return [
      "MinIO's config is encrypted, or has an unknown form; check by hand whether it has a login provider",
    ];
  }
  const targetsOf = (subsystem: string): Map<string, string>[] =>
    Object.values(stored[subsystem] ?? {}).map(
      (list) => new Map(list?.map(({ key, value }) => [key, value])),
    );
  const lines = protections
    .filter(([subsystem]) => !carried.includes(subsystem))
    .filter(([subsystem, key]) =>
      targetsOf(subsystem).some((target) => (target.get(key) ?? '') !== '' && target.get('enable') !== 'off'),
    )
    .map(([subsystem, , loss]) => `MinIO's setting ${subsystem} is not carried over: ${loss}`);
  if (targetsOf('api').some((target) => target.get('root_access') === 'off'))
    lines.push("MinIO's setting api root_access=off is not carried over: the root user's key works here");
  return lines;
}
