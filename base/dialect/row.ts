/** The two kinds of rows in the table of dialects. Their texts are Markdown, and go into the manual as they are. */

/** A request that the two dialects answer differently. The row's name is a switch of `Dialect`. */
export interface Difference {
  readonly request: string;
  readonly aws: string;
  readonly minio: string;
}

/** A request that the dialect `minio` doesn't answer as MinIO does. The differential test accepts no other. */
export interface Deviation {
  readonly request: string;
  readonly minio: string;
  readonly s3d: string;
  readonly reason: string;
  /** Whether MinIO's answer lets somebody do what the operator has ruled out. */
  readonly isHole?: true;
}

/** One part of the table. */
export interface Subject {
  readonly title: string;
  readonly differences: Readonly<Record<string, Difference>>;
  readonly deviations: Readonly<Record<string, Deviation>>;
}
