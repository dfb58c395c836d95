import type { Checked } from './draft.ts';
import type { Host } from './host.ts';
import type { Layout } from './layout.ts';
import type { RecoverOptions } from './options.ts';
import type { Source } from './source.ts';

/** The plan of a recovery on this host. */
export interface Planned {
  readonly host: Host;
  readonly layout: Layout;
  /** Says where the metadata comes from. */
  readonly lines: readonly string[];
  /** Absent if the recovery doesn't look at the metadata. */
  readonly checked?: Checked & { readonly timeMs: number };
}

export interface Recovered extends Planned {
  readonly source: Source['kind'] | 'majority' | 'cluster' | 'postgres';
  readonly database?: string;
  /** New names of the old replicas' folders. */
  readonly renamed?: readonly string[];
  /** List of the versions that can't be read. In a cluster, it is on the builder. */
  readonly file?: string | null;
  readonly cluster?: { readonly hosts: readonly string[]; readonly builder: string };
  /** The operator's next steps, besides starting s3d. */
  readonly advice: readonly string[];
}

/** The options of a recovery, and its dialogue with the operator. */
export interface Recovery extends RecoverOptions {
  /** Unless this resolves with true, nothing is changed. */
  readonly confirm: (question: string, planned: Planned) => Promise<boolean>;
  /** Called before the cleanup, whose failure must not hide that the host has changed. */
  readonly onRecovered: (recovered: Recovered) => void;
}
