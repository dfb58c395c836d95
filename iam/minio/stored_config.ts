/** Names the settings in MinIO's stored config that protect something, because none of them is carried over. */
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

/** Returns a line for each such setting. No line has a value, which could be a secret. */
export async function lostProtections(objects: Pick<SystemObjects, 'read'>): Promise<string[]> {
  const bytes = await objects.read('config/config.json');
  if (bytes === undefined) return [];
  let stored: z.output<typeof config>;
  try {
    stored = config.parse(JSON.parse(ownText(bytes)));
  } catch {
    return [
      "MinIO's config is encrypted, or has an unknown form; check by hand whether it has a login provider",
    ];
  }
  const targetsOf = (subsystem: string): Map<string, string>[] =>
    Object.values(stored[subsystem] ?? {}).map(
      (list) => new Map(list?.map(({ key, value }) => [key, value])),
    );
  const lines = protections
    .filter(([subsystem, key]) =>
      targetsOf(subsystem).some((target) => (target.get(key) ?? '') !== '' && target.get('enable') !== 'off'),
    )
    .map(([subsystem, , loss]) => `MinIO's setting ${subsystem} is not carried over: ${loss}`);
  if (targetsOf('api').some((target) => target.get('root_access') === 'off'))
    lines.push("MinIO's setting api root_access=off is not carried over: the root user's key works here");
  return lines;
}
