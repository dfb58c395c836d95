import { join, relative, resolve } from 'node:path';
import { parse, stringify } from 'smol-toml';
import { z } from 'zod';
import { certificateDirectory } from '../certificates/cluster_identity.ts';
import { parseSecret } from '../certificates/cluster_secret.ts';
import { readIfPresent, readRequired } from '../certificates/files.ts';
import { hostFiles, isAuthorityName } from '../certificates/hosts.ts';
import type { Config } from '../config/config.ts';
import { disksFilePath } from '../config/disks_file.ts';
import type { Flags } from '../config/flags.ts';
import { hostOf, type Roles } from '../config/roles.ts';
import { recipientsFile, recipientsText, type Recipients, type StoreSecret } from './recipients.ts';
import { convertedFilePath } from '../config/converted.ts';

export const contentsSchema = z.object({
  /** Name of the host in the config, or null if one process runs the whole store. */
  host: z.string().nullable(),
  workingDirectory: z.string(),
  basePath: z.string(),
  /** Flags of the process that choose its roles or override the config. */
  flags: z.array(z.string()),
  config: z.object({ path: z.string(), text: z.string() }),
  /** A path is relative to `basePath` if the file is below it, and otherwise absolute. */
  files: z.array(z.object({ path: z.string(), text: z.string(), mode: z.int() })),
  /** Settings that need something which the disks don't have, such as `[encryption] key_file /etc/keys`. */
  withheld: z.array(z.string()),
  /** All shard nodes of a cluster, also those that have joined and aren't in this config. Empty if they are unknown. */
  members: z.array(z.object({ id: z.int(), host: z.string(), port: z.int() })),
});

/** The sealed part of a recovery file: a host's config, secrets and flags. */
export type RecoveryContents = z.output<typeof contentsSchema>;

/** A process, as far as its recovery files describe it. */
export interface Setup {
  readonly config: Config;
  /** Text from which `config` was read. Later edits are untried, and count from the next start. */
  readonly configText: string;
  readonly roles: Roles;
  readonly identity: StoreSecret;
  readonly flags: Partial<Flags>;
  readonly members?: RecoveryContents['members'];
}

/** The settings of MinIO's stored config, as variables. They are sealed because they have passwords, and outlast MinIO's files. */
export const minioFileName = 'minio-settings.json';

/** Key file that takes the place of a `key_command`. Without one, a recovered store would stop encrypting. */
const standInKeyFile = 'encryption.keys';

/**
 * Reads the files that belong into a recovery file. They are listed by name, so no other secret in their folders comes along.
 * @throws if one is missing or the secret is wrong, so that a complete recovery file isn't replaced by a useless one
 */
export async function collectContents(setup: Setup, recipients: Recipients): Promise<RecoveryContents> {
  const { config, roles, flags, identity } = setup;
  const certs = certificateDirectory(config);
  const members = [...roles.nodes, ...roles.dbs].map(({ host }) => host);
  const pairs = [...members, ...(roles.gateway ? [hostOf(roles, config)] : [])]
    .filter((host) => !isAuthorityName(host))
    .map((host) => hostFiles(certs, host));
  const required = [
    config.cluster.secret_file,
    flags.tlsCa ?? join(certs, 'ca.pem'),
    ...pairs.flatMap(({ certFile, keyFile }) => [flags.tlsCert ?? certFile, flags.tlsKey ?? keyFile]),
  ];
  const hosts = new Set([...config.nodes, ...config.db, ...(setup.members ?? [])].map(({ host }) => host));
  const optional = [
    config.admin.metrics_token_file,
    convertedFilePath(config.base_path),
    disksFilePath(config),
    ...['db-replicas.json', 'start', minioFileName].map((name) => join(config.base_path, name)),
    // With a cluster's CA, one host could pose as any other.
    roles.isWholeStore && hosts.size === 1 ? join(certs, 'ca.key') : '',
  ].filter((path) => path !== '');
  const texts = new Map<string, string | undefined>([
    [recipientsFile(config), recipientsText(recipients, identity)],
  ]);
  for (const path of new Set(required)) texts.set(path, await readRequired(path, 'put it back'));
  for (const path of optional) texts.set(path, await readIfPresent(path));
  const { secret_file: secretFile } = config.cluster;
  const { clusterId, secret } = parseSecret(secretFile, texts.get(secretFile) ?? '');
  if (clusterId !== identity.clusterId || Buffer.compare(secret, identity.secret) !== 0)
    throw new Error(`${secretFile} is no longer the secret of this store; put the right one back`);
  return {
    host: roles.isWholeStore ? null : (members[0] ?? config.host),
    workingDirectory: resolve(),
    basePath: config.base_path,
    flags: flagWords(flags),
    config: { path: resolve(config.file), text: withoutKeyCommand(setup) },
    files: [...texts].flatMap(([path, text]) => {
      if (text === undefined) return [];
      const below = relative(config.base_path, path);
      return { path: below.startsWith('..') ? resolve(path) : below, text, mode: modeFor(text) };
    }),
    withheld: withheldBy(config),
    members: roles.isWholeStore ? [] : (setup.members ?? []),
  };
}

function modeFor(text: string): number {
  if (text.startsWith('#!')) return 0o700;
  return text.startsWith('-----BEGIN CERTIFICATE') && !text.includes('PRIVATE KEY') ? 0o644 : 0o600;
}

function flagWords(flags: Partial<Flags>): string[] {
  return Object.entries({
    '-backend': flags.backend,
    '-base-path': flags.basePath,
    '-host': flags.host,
    '-bind': flags.bind,
    '-port': flags.port,
    '-node': flags.node,
    '-node-host': flags.nodeHost,
    '-db': flags.dbOnly,
    '-db-node': flags.dbNode,
    '-shards-only': flags.shardsOnly,
    '-tls-cert': flags.tlsCert,
    '-tls-key': flags.tlsKey,
    '-tls-ca': flags.tlsCa,
  }).flatMap(([flag, value]) => {
    if (value === undefined || value === false || value === -1) return [];
    return value === true ? [flag] : [flag, String(value)];
  });
}

/** The command's arguments may be the keys, or a token that fetches them. So may a comment with an earlier command. */
function withoutKeyCommand({ config, configText }: Setup): string {
  const { key_command: command, ...others } = config.encryption;
  if (command.length > 0)
    return stringify({ ...parse(configText), encryption: { ...others, key_file: standInKeyFile } });
  return configText.includes('key_command') ? stringify(parse(configText)) : configText;
}

function withheldBy(config: Config): string[] {
  const { encryption, base_path: basePath } = config;
  const named = (table: string, keys: object | undefined): string[] =>
    Object.entries(keys ?? {}).flatMap(([key, path]: [string, unknown]) =>
      (table === 'tls' || /(?:^|_)file$/.test(key)) && typeof path === 'string' && path !== ''
        ? `[${table}] ${key} ${resolve(basePath, path)}`
        : [],
    );
  return [
    ...(encryption.key_command.length > 0
      ? [
          `[encryption] key_command: set it again in place of key_file, or save its output as ${join(basePath, standInKeyFile)}`,
        ]
      : []),
    ...(['encryption', 'metadata', 'apply', 'archive', 'oidc', 'ldap', 'notifications'] as const).flatMap(
      (table) => [config[table]].flat().flatMap((keys) => named(table, keys)),
    ),
    ...[...config.public_certificates, { ca: config.public_ca }].flatMap((keys) => named('tls', keys)),
  ];
}
