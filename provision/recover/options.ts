import type { RestoreRequest } from '../../s3db/backup/archive/restore_plan.ts';
import type { Reporter } from '../reporter.ts';

/** The state that the operator asks for. With nothing set, it is the newest. */
export interface Wanted {
  readonly backup: string | undefined;
  readonly moment: RestoreRequest | undefined;
  /** Directory or bucket that replaces the config's external archive. More than one is refused. */
  readonly archives: readonly string[];
  readonly database: string | undefined;
  /** Whether the store leaves its pair of sites. Only with a backup or a time. */
  readonly unpairs: boolean;
  /** All of it as the operator wrote it, which the hosts of a cluster compare. Empty if nothing is set. */
  readonly text: string;
}

export interface RecoverOptions {
  /** Where the config is, or is to be written. */
  readonly configFile: string | undefined;
  readonly basePath: string | undefined;
  /** Mount points of the surviving disks. Undefined: those of the config. */
  readonly disks: readonly string[] | undefined;
  readonly nodeHost: string | undefined;
  readonly wanted: Wanted;
  readonly readsShards: boolean;
  readonly workFolder: string | undefined;
  /** Whether to open the recovery file even if the config and the secret have survived. */
  readonly unseals: boolean;
  /** Returns the recovery key or the administrator's secret key. */
  readonly readSecret: () => Promise<string>;
  readonly reporter: Reporter;
}

/** An option doesn't fit the disks or the config. */
export class OptionError extends Error {
  override readonly name = 'OptionError';
}
