/** Returns the candidate that a misspelt word probably stands for. Undefined if none is similar. */
export function nearest(key: string, candidates: readonly string[]): string | undefined {
  const maxDistance = Math.max(2, Math.floor(key.length / 3));
  // The difference in length is a lower bound of the distance, so a very long word costs nothing.
  const scored = candidates
    .filter((candidate) => Math.abs(candidate.length - key.length) <= maxDistance)
    .map((candidate) => ({ candidate, distance: editDistance(key, candidate) }));
  scored.sort((a, b) => a.distance - b.distance);
  const best = scored[0];
  return best !== undefined && best.distance <= maxDistance ? best.candidate : undefined;
}

/** Returns the Levenshtein distance of two short words. */
function editDistance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, j) => j);
  for (let i = 1; i <= a.length; i++) {
    const next = [i];
    for (let j = 1; j <= b.length; j++) {
      const substitution = (row[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1);
      next.push(Math.min((row[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1, substitution));
    }
    row = next;
  }
  return row[b.length] ?? 0;
}
