import { domainOf, type NodePlace } from '../../backend/distributed/placement/failure_domains.ts';
import { domainNameProblem } from '../../server/config/domain_rules.ts';
import { parseList, refusal } from './lists.ts';
import { parseHost, type Hardware } from './cluster_choice.ts';

/**
 * Parses the values of `-zone` or `-rack`, each `NAME=HOST,HOST`.
 * @returns the name for each host, or an empty map if there are no values
 * @throws UsageError unless each host is named exactly once
 */
export function parseDomains(
  values: readonly string[],
  { level, hosts }: { readonly level: 'zone' | 'rack'; readonly hosts: readonly string[] },
): Map<string, string> {
  const flag = `-${level}`;
  const names = new Map<string, string>();
  for (const value of values) {
    const [, name, members] = /^([^=]*)=([^=]*)$/.exec(value) ?? [];
    if (name === undefined || members === undefined)
      throw refusal(`${flag}: expected NAME=HOST,HOST, and the flag once for each ${level}, got '${value}'`);
    const problem = domainNameProblem(name);
    if (problem !== undefined) throw refusal(`${flag}: ${problem}`);
    for (const host of parseList(members, flag).map((text) => parseHost(text, flag))) {
      if (!hosts.includes(host)) throw refusal(`${flag}: '${host}' is not one of -hosts`);
      if (names.has(host)) throw refusal(`${flag}: '${host}' is given twice; a host is in one ${level}`);
      names.set(host, name);
    }
  }
  const left = hosts.find((host) => !names.has(host));
  if (names.size > 0 && left !== undefined)
    throw refusal(`${flag}: '${left}' is in no ${level}; give one to all hosts, or to none`);
  return names;
}

export function placesOf({ hosts, zones, racks }: Hardware): NodePlace[] {
  return hosts.map((host) => ({ host, zone: zones?.get(host), rack: racks?.get(host) }));
}

/** Returns the hosts for the database replicas: in turn, the first host of the zone and rack that have the fewest. */
export function databasePlaces(hardware: Hardware, voters: number): NodePlace[] {
  const chosen: NodePlace[] = [];
  const beside = (place: NodePlace, level: 'zone' | 'rack'): number =>
    chosen.filter((other) => domainOf(other, level) === domainOf(place, level)).length;
  const places = placesOf(hardware);
  while (chosen.length < voters) {
    const [next] = places
      .filter((place) => !chosen.includes(place))
      .sort((a, b) => beside(a, 'zone') - beside(b, 'zone') || beside(a, 'rack') - beside(b, 'rack'));
    if (next === undefined) break;
    chosen.push(next);
  }
  return places.filter((place) => chosen.includes(place));
}
