/** Something that was stored once and is deleted at most once: an object, a version, a user or a setting. */
export interface Fact {
  readonly name: string;
  /** Returns `there`, `absent`, `older` (the version before it), `unreadable`, or what is wrong. */
  readonly look: () => Promise<string>;
  readonly remove: () => Promise<unknown>;
  /** Time of the acknowledgement. */
  storedMs: number;
  /** Time of the acknowledgement; Infinity while the outcome is unknown. */
  deletedMs?: number | undefined;
}

export interface Loss {
  /** What was acknowledged after this time may be undone. */
  readonly safeUntilMs: number;
  /** What `s3d recover` has printed. */
  readonly printed: string;
}

/** Returns why what was found breaks the store's promise; undefined if it doesn't. */
export function objectionTo(
  found: string,
  { name, storedMs, deletedMs }: Omit<Fact, 'look' | 'remove'>,
  { safeUntilMs, printed }: Loss,
): string | undefined {
  const allowed =
    deletedMs !== undefined && deletedMs <= safeUntilMs
      ? ['absent']
      : storedMs <= safeUntilMs
        ? ['there', ...(deletedMs === undefined ? [] : ['absent'])]
        : ['there', 'absent', 'older', ...(printed.includes(name) ? ['unreadable'] : [])];
  return allowed.includes(found) ? undefined : `${name} is ${found}, but must be ${allowed.join(' or ')}`;
}
