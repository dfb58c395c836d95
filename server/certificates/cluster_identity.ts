import { join } from 'node:path';
import { loadClusterSecret } from './cluster_secret.ts';
import { ensureCertificates } from './ensure.ts';
import { CertificateError } from './errors.ts';
import { readRequired } from './files.ts';
import type { UsedCertificates, ValidityPeriod } from './expiry.ts';
import { hostFiles, hostsOf } from './hosts.ts';
import { loadIdentity, type Identity } from './identity.ts';
import type { Config } from '../config/config.ts';
import { UsageError } from '../errors.ts';
import type { Flags } from '../config/flags.ts';
import { certificateName } from '../../transport/peer_name.ts';

/** The cluster secret and the certificates, with which a process proves its identity in the cluster. */
export interface ClusterIdentity {
  readonly clusterId: string;
  readonly secret: Uint8Array;
  /**
   * Reads the certificate of a host of the config from its files. Each call reads them again, so that SIGHUP can load
   * new ones.
   */
  certificate(host: string, peers?: readonly string[]): Promise<Identity>;
  /** Certificates that `certificate` has read last, of each file, and those of `noteUsed`. */
  readonly used: UsedCertificates;
  /** Adds a certificate from elsewhere to `used`, in place of an earlier one of the same file. */
  readonly noteUsed: (period: ValidityPeriod) => void;
}

/**
 * Opens this process's identity in the cluster. A process that runs a whole store creates missing files. In a cluster of
 * several processes, `s3d certs` must create them for all hosts, because each host would otherwise create a CA and a
 * cluster of its own.
 * @throws UsageError that names the file and what to do
 */
export async function openIdentity(
  flags: Flags,
  config: Config,
  options: { readonly make: boolean },
): Promise<ClusterIdentity> {
  try {
    if (options.make) await requireSecretOfMarks(config);
    const cluster = options.make
      ? await makeIdentity(config)
      : await loadClusterSecret(config.cluster.secret_file);
    return identityWith(cluster, { flags, config });
  } catch (error) {
    throw explained(error);
  }
}

/** Returns the identity for a cluster secret that is already read. */
export function identityWith(
  { clusterId, secret }: Pick<ClusterIdentity, 'clusterId' | 'secret'>,
  { flags, config }: { readonly flags: Flags; readonly config: Config },
): ClusterIdentity {
  const periods = new Map<string, ValidityPeriod>();
  return {
    clusterId,
    secret,
    used: () => [...periods.values()],
    noteUsed: (period) => void periods.set(period.file, period),
    certificate: async (host, peers = []) => {
      const names = peers.map((peer) => certificateName(peer, clusterId));
      const found = await explain(loadIdentity(filesOf(flags, config, host), { nowMs: Date.now(), names }));
      for (const period of found.periods) periods.set(period.file, period);
      return found;
    },
  };
}

/**
 * Refuses to replace the lost secret of a store with marked disks. The marks name the cluster ID in it, so a new secret
 * would make all disks look foreign.
 */
async function requireSecretOfMarks({ nodes, cluster }: Config): Promise<void> {
  if (!nodes.some((node) => node.require_mark === true)) return;
  await readRequired(cluster.secret_file, 'the disks were marked with it, so restore it from your copy');
}

/**
 * Creates the secret, the CA and each host's certificate if they are missing.
 * @param options.keepNamesOf host whose certificate keeps its names if it is renewed
 * @returns the files that were written, and certificates of other issuers, which are not changed
 */
export async function makeIdentity(
  config: Config,
  options: { readonly keepNamesOf?: string | undefined } = {},
): Promise<{
  clusterId: string;
  secret: Uint8Array;
  written: readonly string[];
  foreign: readonly string[];
}> {
  return explain(
    ensureCertificates({
      directory: certificateDirectory(config),
      secretFile: config.cluster.secret_file,
      hosts: hostsOf(config).map((roles) => ({ ...roles, keepsNames: roles.host === options.keepNamesOf })),
      nowMs: Date.now(),
    }),
  );
}

export function certificateDirectory(
  config: Pick<Config, 'base_path'> & Partial<Pick<Config, 'cluster'>>,
): string {
  return config.cluster?.certs_dir ?? join(config.base_path, 'certs');
}

/** Returns the paths of a host's certificate, its key and the CA. */
export function filesOf(
  flags: Flags,
  config: Config,
  host: string,
): { certFile: string; keyFile: string; caFile: string } {
  const directory = certificateDirectory(config);
  const { certFile, keyFile } = hostFiles(directory, host);
  return {
    certFile: flags.tlsCert ?? certFile,
    keyFile: flags.tlsKey ?? keyFile,
    caFile: flags.tlsCa ?? join(directory, 'ca.pem'),
  };
}

async function explain<T>(work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    throw explained(error);
  }
}

function explained(error: unknown): unknown {
  return error instanceof CertificateError ? new UsageError(error.message, { cause: error }) : error;
}
