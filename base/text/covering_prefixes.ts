/** Returns the fewest of the prefixes that cover the same keys as all of them, ordered by their UTF-8 bytes. */
export function coveringPrefixes(prefixes: readonly string[]): string[] {
  const kept: string[] = [];
  // In this order, a prefix is directly followed by all that it covers.
  for (const prefix of prefixes.toSorted((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)))) {
    const last = kept.at(-1);
    if (last === undefined || !prefix.startsWith(last)) kept.push(prefix);
  }
  return kept;
}
