/** Writes the config of `s3d server`, and the files that it names. */
import { existsSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { stringify } from 'smol-toml';
import type { CodeShape } from '../../backend/distributed/erasure/codec.ts';
import { given } from '../../base/given.ts';
import { recoveryDisksFile } from '../../server/config/command_line.ts';
import { widestOfParity } from '../../server/cluster/code_rules.ts';
import { UsageError } from '../../server/errors.ts';
import { adminTable, commonTables, mergeTables, storeTables, type Tables } from '../plan/config_tables.ts';
import { certificateCopies, copyNames, mainCertificateKeys } from './certs_dir.ts';
import { declarationText, withFolders } from './default_buckets.ts';
import type { PreparedStore } from './prepared_store.ts';
import { runNames } from './running.ts';
import { databaseKey, secretFileName } from './secrets.ts';
import type { VolumeSettings } from './settings.ts';
import { volumesText } from './volumes.ts';

/**
 * Returns the erasure code for a number of disks: the usual one, or that with the parity of the standard storage class.
 * @throws UsageError
 */
export function chooseCode(
  { parity }: Pick<VolumeSettings, 'parity'>,
  { disks, usual }: { readonly disks: number; readonly usual: CodeShape },
): CodeShape {
  if (parity === undefined) return usual;
  const width = Math.min(disks, widestOfParity);
  const [least, most] = [Math.min(1, disks - 1), Math.floor(width / 2)];
  if (parity.shards >= least && parity.shards <= most)
    return { data: width - parity.shards, parity: parity.shards };
  throw new UsageError(
    `${parity.name}: EC:${parity.shards} doesn't fit; ${disks === 1 ? 'one folder has no parity' : `${disks} disks allow EC:${least} to EC:${most}`}`,
  );
}

/** Returns the folders of a machine from which its store moves in. */
export function minioDisksOf({
  disks,
  count,
  besideMinio,
}: Pick<PreparedStore, 'disks' | 'count' | 'besideMinio'>): string[] {
  if (!besideMinio || !disks.some(({ hasMinio }) => hasMinio)) return [];
  return disks.filter(({ position, hasMinio }) => position < count || hasMinio).map(({ path }) => path);
}

/** Returns all files of the run folder `run` by their names. The config is the last one. */
export function runFiles(
  settings: VolumeSettings,
  store: PreparedStore,
  run: string,
): Record<string, string> {
  const { secrets, disks, line, joining, plan, hostKeys = {}, besideMinio, minioHostDisks } = store;
  const { address, region, domain, masterKey, certificates } = settings;
  const ofMinio = disks.filter(({ hasMinio }) => besideMinio && hasMinio);
  // These buckets come with their own policies when s3d moves in.
  const named = settings.buckets.filter(
    ({ name }) => !ofMinio.some(({ path }) => existsSync(join(path, name))),
  );
  if (named.length > 0 && 'apply' in settings.extra)
    throw new UsageError(
      'there are both default buckets and [apply]; declare the buckets in the file of [apply]',
    );
  const buckets =
    'apply' in settings.extra || store.leavesBuckets === true
      ? []
      : withFolders(
          named,
          disks.flatMap(({ bucketFolders }) => bucketFolders),
        );
  const pairs = certificates.folders.map((_, at) => ({
    cert: join(run, copyNames(at).cert),
    key: join(run, copyNames(at).key),
  }));
  const copies = certificateCopies(certificates);
  const tables = {
    version: '1.0',
    base_path: run,
    region: region ?? 'us-east-1',
    any_region: region === undefined,
    ...given({ domain }),
    host: address.host ?? '0.0.0.0',
    ...(address.host === undefined && { bind: allInterfaces() }),
    port: address.port,
    tls: pairs.length > 0 && { certificates: pairs, ...mainCertificateKeys(copies, run) },
    admin: { ...adminAddress(settings), plain_http: true },
    cluster: { secret_file: join(run, secretFileName), certs_dir: join(run, 'certs') },
    ...commonTables,
    minio: {
      api: true,
      ...(settings.hasPublicMetrics && { public_metrics: true }),
      cors_origins: settings.corsOrigins,
      ...(minioHostDisks === undefined
        ? { disks: minioDisksOf(store) }
        : { disks: [], host_disks: minioHostDisks }),
      ...(settings.passwords.allowsWellKnown.inPrivate && { well_known_keys: true }),
      ...(settings.passwords.allowsWellKnown.inPublic && { well_known_in_public: true }),
      ...(masterKey && { key_file: join(run, 'minio.key') }),
    },
    ...(buckets.length > 0 && { apply: { file: join(run, 'buckets.json'), keep_buckets: true } }),
    ...(masterKey && {
      encryption: { key_file: join(run, 'encryption.keys'), at_rest: masterKey.encryptsAll },
    }),
    auth: [adminTable({ access_key_id: secrets.root.user, secret_access_key: secrets.root.password })],
  };
  const layout =
    plan === undefined
      ? { backend: 'filesystem', base_path: disks[0]?.folder }
      : {
          backend: 'distributed',
          disks: {
            copy_state: true,
            ...given({ parity: settings.parity?.shards }),
            ...(plan.rs.parity > 0 &&
              plan.rs.parity <= plan.rs.data &&
              settings.parity?.shards === plan.rs.parity && { keep_code: true }),
            line,
            joining: joining.map(({ path, isShared }) => ({ path, system_disk: isShared })),
          },
          ...storeTables(plan, databaseKey(secrets.files)),
        };
  const title = `# s3d server on port ${address.port}. Each start writes this file again.`;
  return {
    ...secrets.files,
    ...copies,
    ...(buckets.length > 0 && { 'buckets.json': declarationText(buckets) }),
    ...(masterKey && {
      'minio.key': `${masterKey.id}:${masterKey.key}`,
      'encryption.keys': stringify({
        active: masterKey.id,
        kms_default: masterKey.id,
        keys: [{ id: masterKey.id, key: masterKey.key }],
      }),
    }),
    [recoveryDisksFile]: volumesText(settings.volumes),
    [runNames.config]: `${title}\n${stringify(mergeTables(tables, layout, hostKeys, settings.extra))}`,
  };
}

/** Returns the error with the file of `S3D_EXTRA_CONFIG` in place of the generated config, which nobody can edit. */
export function blamingExtraFile(error: unknown, { extraFile }: VolumeSettings, configFile: string): unknown {
  if (!(error instanceof UsageError) || extraFile === undefined) return error;
  const { name, value, keys } = extraFile;
  const lines = error.message.split('\n').map((line) => {
    const [key = ''] = /[\w-]+/.exec(line.split(configFile)[1] ?? '') ?? [];
    const source = keys.includes(key) ? `${name}: ${value}` : `the variables or ${name} (${value})`;
    return line.replaceAll(configFile, () => source);
  });
  return new UsageError(lines.join('\n'), { kind: error.kind, cause: error.cause });
}

function adminAddress({ address, consoleAddress: { host, port } }: VolumeSettings): Tables {
  return host === address.host ? { port } : { port, bind: host ?? allInterfaces() };
}

/** Returns the address that also takes IPv6 if the machine has it. Health checks often ask `localhost`. */
function allInterfaces(): string {
  const addresses = Object.values(networkInterfaces()).flatMap((entries) => entries ?? []);
  return addresses.some(({ family }) => family === 'IPv6') ? '::' : '0.0.0.0';
}
