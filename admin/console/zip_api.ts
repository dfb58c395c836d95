/** Answer to `GET /console/zip` with `check=true`. */
export interface ZipSummary {
  readonly objects: number;
  /** Size of the zip. */
  readonly size_bytes: number;
}
