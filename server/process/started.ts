/** URL and startup messages of a process that is ready. */
export interface Started {
  readonly url: string;
  /** The addresses and the layout, in the form that scripts search for. */
  readonly lines: readonly string[];
  /** Returns the few lines that a terminal gets instead, and the URL as a link that works. */
  readonly brief?: () => Promise<Pick<Started, 'url' | 'lines'>>;
}
