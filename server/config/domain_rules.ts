import type { Config } from './config.ts';

/** Returns why a text can't be the name of a zone or rack, or undefined if it can. Names appear in tables and metrics. */
export function domainNameProblem(name: string): string | undefined {
  if (/^[A-Za-z0-9][\w.-]{0,62}$/.test(name)) return undefined;
  return `expected a name of 1 to 63 letters, digits, '.', '_' and '-' that begins with a letter or digit, got ${JSON.stringify(name)}`;
}

/** Checks `zone` and `rack` of the nodes. A mistake in them would make shards seem further apart than they are. */
export function checkDomains({ nodes }: Config, report: (key: string, text: string) => void): void {
  for (const level of ['zone', 'rack'] as const) {
    const key = `nodes.${level}`;
    const names = new Set(nodes.flatMap((node) => node[level] ?? []));
    for (const name of names) {
      const problem = domainNameProblem(name);
      if (problem !== undefined) report(key, problem);
    }
    const without = nodes.filter((node) => node[level] === undefined).map(({ id }) => id);
    if (names.size > 0 && without.length > 0)
      report(key, `missing in [[nodes]] id ${without.join(', ')}; give a ${level} to all nodes, or to none`);
    for (const [host, ofHost] of Map.groupBy(nodes, (node) => node.host)) {
      const own = [...new Set(ofHost.flatMap((node) => node[level] ?? []))];
      if (own.length > 1)
        report(key, `host '${host}' is in '${own.join("' and '")}'; all nodes of a host are in one ${level}`);
    }
  }
}
