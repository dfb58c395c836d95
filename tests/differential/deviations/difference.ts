import type { DeviationName } from '../../../base/dialect/dialect.ts';
import type { Answer, Step, World } from '../step.ts';

/** `moving` and `moved` follow a switch from MinIO's disks. */
export type Phase = 'new' | 'moving' | 'moved';

/** One step with both answers. */
export interface Exchange {
  readonly step: Step;
  readonly world: World;
  readonly phase: Phase;
  readonly answers: Readonly<Record<'minio' | 's3d', Answer>>;
}

/** One aspect in which the answers differ. A missing value is empty. */
export interface Difference extends Exchange {
  /** `outcome`, with values such as `200` and `403 AccessDenied`, or an aspect of `Facts`. */
  readonly aspect: string;
  readonly minio: string;
  readonly s3d: string;
}

/** Says for rows of the table which differences they explain. */
export type Predicates = Readonly<Partial<Record<DeviationName, (difference: Difference) => boolean>>>;

/** Says for rows of the table which writes leave different states, although both servers accept them. */
export type Effects = Readonly<Partial<Record<DeviationName, (exchange: Exchange) => boolean>>>;
