import { isIP } from 'node:net';
import { unescape } from 'node:querystring';

export const withheld = '[withheld]';
/** Shorter parts of a withheld value stay in other texts, because they are also parts of ordinary words. */
const minPartLength = 6;

/** Keys whose text may be shown. All other text is withheld, so a new key is secret until it is listed here. */
const publicKeys: ReadonlySet<string> = new Set(
  [
    'version backend initial_dialect region host signature_v2 domain base_path file',
    'logging.requests logging.rules.bucket logging.rules.prefix logging.rules.level website.domain website.hosts',
    'storage_classes.name metadata.engine metadata.path metadata.password_file admin.metrics_token_file admin.hosts',
    'apply.file discovery.seeds.host cluster.secret_file cluster.certs_dir admin.bind transport.driver encryption.key_file',
    'compression.algorithm compression.rules.bucket compression.rules.storage_class compression.rules.algorithm',
    'backup.path backup.remote',
    'archive.region archive.ca_file notifications.name notifications.type notifications.subject events.source',
    'notifications.topic notifications.sasl notifications.vhost notifications.exchange notifications.routing_key',
    'notifications.database notifications.key notifications.format notifications.table notifications.sslmode',
    'notifications.username notifications.password_file notifications.ca notifications.ca_file',
    'notifications.client_cert notifications.client_cert_file notifications.client_key_file',
    'bind db.bind nodes.bind proxy.trusted proxy.headers proxy.s3_url public_ca public_certificates.cert public_certificates.key',
    'db.host db.path nodes.host nodes.path disks.offered disks.line disks.joining.path buckets.name buckets.type buckets.pathname',
    'auth.access_key_id auth.account_id auth.name auth.policy.bucket auth.policy.actions',
    'oidc.name oidc.label oidc.issuer oidc.account_id oidc.client_id oidc.client_secret_file oidc.client_secret_env',
    'oidc.scopes oidc.audiences oidc.name_claim oidc.policy_claim oidc.groups_claim oidc.context_claims oidc.ca_file',
    'oidc.token_file oidc.jwks_file oidc.rules.claim oidc.rules.value oidc.rules.policies oidc.rules.groups',
    'oidc.role_policies oidc.redirect_uri audit_webhooks.name audit_webhooks.ca_file',
    'audit_webhooks.client_cert_file audit_webhooks.client_key_file audit_webhooks.queue_dir',
    'ldap.label ldap.account_id ldap.ca_file ldap.bind_dn ldap.bind_password_file ldap.bind_password_env ldap.user_base',
    'ldap.user_filter ldap.name_attribute ldap.group_base ldap.group_filter ldap.rules.dn ldap.rules.policies ldap.rules.groups',
  ].flatMap((keys) => keys.split(' ')),
);

/** Keys with a URL of which scheme, host and port may be shown. User, password, path and query can all be secrets. */
const urlKeys: ReadonlySet<string> = new Set([
  ...['metadata.url', 'cache.redis_url', 'archive.target', 'tracing.endpoint'],
  ...['notifications.url', 'notifications.servers', 'oidc.jwks_url', 'ldap.url', 'audit_webhooks.url'],
]);

/** The part of a config that may be given to others. */
export class PublicConfig {
  /** The config with all numbers and switches, but only the text of `publicKeys`. */
  readonly shown: object;
  /** Withheld values and their parts, the longest first. */
  readonly #secrets: readonly string[];

  constructor(config: object) {
    const secrets = new Set<string>();
    const show = (value: unknown, key: string): unknown => {
      if (Array.isArray(value)) return value.map((item) => show(item, key));
      if (typeof value === 'object' && value !== null) {
        const fields = Object.entries(value);
        return Object.fromEntries(
          fields.map(([name, field]) => [name, show(field, key === '' ? name : `${key}.${name}`)]),
        );
      }
      if (typeof value !== 'string' || value === '' || publicKeys.has(key)) return value;
      const origin = urlKeys.has(key) ? originOf(value) : '';
      const parts = partsOf(value, { isUrl: urlKeys.has(key) || value.includes('://') });
      for (const part of parts) if (!origin.includes(part)) secrets.add(part);
      return origin === value ? value : origin === '' ? withheld : `${origin}/${withheld}`;
    };
    this.shown = show(config, '') as object;
    this.#secrets = [...secrets].sort((a, b) => b.length - a.length);
  }

  /** Replaces the withheld values in a text, such as an error message that repeats a URL or its password. */
  scrub(text: string): string {
    return this.#secrets.reduce((rest, secret) => rest.replaceAll(secret, withheld), text);
  }
}

/** Returns scheme, host and port. Empty if these aren't certain, as when a password has a slash that isn't escaped. */
function originOf(text: string): string {
  const url = URL.parse(text);
  if (url === null || url.host === '' || `${url.pathname}${url.search}${url.hash}`.includes('@')) return '';
  return `${url.protocol}//${url.host}`;
}

/** Returns the forms in which a value may appear elsewhere: whole, or as one of its words or URL components. */
function partsOf(value: string, { isUrl }: { readonly isUrl: boolean }): string[] {
  const parts = [value, ...value.split(/[\s='"]/), ...(isUrl ? value.split(/[\s=:/@?&#,]/) : [])];
  // An IP address is no secret, and other lines of a report need it.
  return parts
    .flatMap((part) => [part, unescape(part)])
    .filter((part) => part.length >= minPartLength && isIP(part) === 0);
}
