import type { Tables } from '../plan/config_tables.ts';
import type { ClientCertificates } from './certs_dir.ts';
import type { DefaultBucket } from './default_buckets.ts';
import type { Given } from './given.ts';
import type { Volumes } from './volumes.ts';

/** The administrator's access key. Its password also seals the store's secrets. */
export interface RootKey {
  readonly user: string;
  readonly password: string;
}

export interface Passwords {
  /** Undefined if the operator has given none. */
  readonly root: RootKey | undefined;
  /** The password before a change. */
  readonly old: string | undefined;
  /** Why `root` is garbled, if it is. It then only opens a store that is sealed under it already. */
  readonly unreadable?: string | undefined;
  /** Returns the passwords that releases before 0.17.0 read from the same variables. */
  readonly former?: () => readonly string[];
  /** Whether the password is one that everybody knows. */
  readonly isWellKnown: boolean;
  /** Whether well-known secrets are accepted for private addresses, as under the name `minio`, and for all. */
  readonly allowsWellKnown: Readonly<Record<'inPrivate' | 'inPublic', boolean>>;
}

export interface ListenAddress {
  /** Undefined for all interfaces. */
  readonly host: string | undefined;
  readonly port: number;
}

/** A master key for encryption at rest. */
interface MasterKey {
  readonly id: string;
  /** 32 bytes in Base64. */
  readonly key: string;
  /** Whether objects are encrypted without being asked for. */
  readonly encryptsAll: boolean;
}

/** The operator's settings for the store of an `s3d server`. */
export interface VolumeSettings {
  readonly volumes: Volumes;
  readonly address: ListenAddress;
  readonly consoleAddress: ListenAddress;
  readonly passwords: Passwords;
  readonly certificates: ClientCertificates;
  /** Undefined if clients may sign for any region. */
  readonly region: string | undefined;
  readonly domain: string | undefined;
  /** Origins of web pages that may use buckets without CORS rules. */
  readonly corsOrigins: readonly string[];
  /** Whether MinIO's pages of metrics need no token. */
  readonly hasPublicMetrics: boolean;
  /** Parity shards of the standard storage class. Undefined if the number of disks decides. */
  readonly parity: { readonly name: string; readonly shards: number } | undefined;
  readonly buckets: readonly DefaultBucket[];
  readonly masterKey: MasterKey | undefined;
  /** The risks that the operator accepts in a move from MinIO's disks. */
  readonly accepts: Readonly<Record<'unreadable' | 'missingDisks' | 'lostSettings', boolean>>;
  /** Tables that the operator adds to the config. */
  readonly extra: Tables;
  /** The file of `S3D_EXTRA_CONFIG`, and its outermost keys. */
  readonly extraFile?: (Given & { readonly keys: readonly string[] }) | undefined;
  /** Whether folders count that are no mounted disks, although the store has or had such disks. */
  readonly allowsSystemDisk: boolean;
}
