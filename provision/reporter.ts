/** Receives what long work has to tell the operator while it runs. Results are returned, not reported. */
export interface Reporter {
  /** Reports a step of the work. */
  readonly note: (line: string) => void;
  readonly warn: (text: string) => void;
  /** @param share from 0 to 1; undefined while the total isn't known */
  progress(text: string, share?: number): void;
}
