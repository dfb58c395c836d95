/**
 * Returns how many standbys each commit waits for, and how many of those that may answer are connected. The server's own
 * verdict, `sync_state`, is hidden from ordinary users.
 * @param setting value of `synchronous_standby_names`, such as `a, b`, `2 (a, b, c)` or `ANY 1 (*)`
 * @param connected `application_name` of each connected standby
 */
export function countStandbys(
  setting: string,
  connected: readonly string[],
): { readonly needed: number; readonly present: number } {
  const words: string[] = setting.toLowerCase().match(/"[^"]*(?:""[^"]*)*"|[^\s,()"]+|\(/g) ?? [];
  const listAt = words.indexOf('(');
  const names = words
    .slice(listAt + 1)
    .map((word) => (word.startsWith('"') ? word.slice(1, -1).replaceAll('""', '"') : word));
  return {
    needed: listAt < 0 ? Math.min(names.length, 1) : Number(words[listAt - 1]),
    present: connected.filter((name) => names.includes('*') || names.includes(name.toLowerCase())).length,
  };
}
