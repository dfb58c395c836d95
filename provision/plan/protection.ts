/** Failure tolerance of a new cluster, and the choice of its erasure code and database hosts. */
import { codeText, type CodeShape } from '../../backend/distributed/erasure/codec.ts';
import { usualCodes } from '../../backend/distributed/erasure/usual_codes.ts';
import {
  domainLevels,
  domainOf,
  FailureDomains,
  type DomainLevel,
  type NodePlace,
} from '../../backend/distributed/placement/failure_domains.ts';
import { counted } from '../../base/text/counted.ts';
import { refusal } from './lists.ts';
import { databasePlaces, placesOf } from './places.ts';
import { nodeCount, nodesPerHost, parseShards, type ClusterChoice, type Hardware } from './cluster_choice.ts';

/** Numbers of domains of one level that may fail, whichever they are. */
interface Tolerance {
  readonly reads: number;
  readonly writes: number;
}

/**
 * Returns a code with which reads and writes survive the loss of a host, and that of a zone or rack if the databases do.
 * Without zones and racks, reads survive two hosts out of five or more.
 */
export function defaultCode(hardware: Hardware): CodeShape {
  const usual = usualCodes({ hosts: hardware.hosts.length, nodes: nodeCount(hardware) });
  const levels = survivableLevels(hardware);
  const fits = (code: CodeShape): boolean =>
    levels.every((level) => toleranceOf({ ...hardware, code, voters: 3 }, level).writes > 0);
  return usual.find(fits) ?? { data: 1, parity: 2 };
}

/**
 * Parses the value of `-code`.
 * @throws UsageError also for a code that has too many shards, or that loses objects with one host, rack or zone
 */
export function parseCode(text: string, hardware: Hardware): CodeShape {
  const advice = `${codeText(defaultCode(hardware))} fits`;
  const code = parseShards(text, { nodes: nodeCount(hardware), advice });
  const { limits } = domainsOf(hardware, code);
  const level = survivableLevels(hardware).findLast((one) => limits[one] > code.parity);
  if (level !== undefined) {
    throw refusal(
      `-code: with ${text}, a ${level} has up to ${counted(limits[level], 'shard')} of an object, so its loss would lose objects; ${advice}`,
    );
  }
  return code;
}

/** Returns 5, or 3 if there are too few hosts or a zone or rack would get a majority of five. */
export function defaultVoters(hardware: Hardware): number {
  const fits =
    hardware.hosts.length >= 5 &&
    survivableLevels(hardware).every((level) => databaseTolerance(hardware, { voters: 5, level }) > 0);
  return fits ? 5 : 3;
}

/** Returns the levels that the hosts were given, the largest first. */
export function levelsOf(hardware: Hardware): DomainLevel[] {
  const [first] = placesOf(hardware);
  return domainLevels.filter((level) => first?.[level] !== undefined);
}

/** Returns the levels of which a domain can fail at all. The databases need three domains for that. */
function survivableLevels(hardware: Hardware): DomainLevel[] {
  return levelsOf(hardware).filter((level) => databaseTolerance(hardware, { voters: 3, level }) > 0);
}

export function toleranceOf(layout: ClusterChoice, level: DomainLevel): Tolerance {
  const { code, voters } = layout;
  const ofShards = domainsOf(layout, code).allowed[level] ?? 0;
  const reads = Math.min(ofShards, databaseTolerance(layout, { voters, level }));
  // A write needs data + 1 nodes, on any hosts.
  const ofWrites = mayFail(nodesOf(layout), { level, spare: nodeCount(layout) - code.data - 1 });
  return { reads, writes: Math.min(reads, ofWrites) };
}

export function databaseTolerance(
  hardware: Hardware,
  { voters, level }: { readonly voters: number; readonly level: DomainLevel },
): number {
  return mayFail(databasePlaces(hardware, voters), { level, spare: (voters - 1) / 2 });
}

/** Returns the level of which a domain is too large to be filled like the others, given disks of one size. */
export function unevenLevel(layout: ClusterChoice): DomainLevel | undefined {
  const { code } = layout;
  const { limits } = domainsOf(layout, code);
  const nodes = nodesOf(layout);
  return levelsOf(layout).find((level) =>
    sizesOf(nodes, level).some((size) => size * (code.data + code.parity) > limits[level] * nodes.length),
  );
}

/** Returns how many domains may fail without taking more than `spare` of the members with them. */
function mayFail(
  members: readonly NodePlace[],
  { level, spare }: { readonly level: DomainLevel; readonly spare: number },
): number {
  let lost = 0;
  return sizesOf(members, level).findIndex((size) => (lost += size) > spare);
}

/** Returns the number of members in each domain, the largest first. */
function sizesOf(members: readonly NodePlace[], level: DomainLevel): number[] {
  const domains = Map.groupBy(members, (member) => domainOf(member, level));
  return Array.from(domains.values(), ({ length }) => length).sort((a, b) => b - a);
}

function domainsOf(hardware: Hardware, code: CodeShape): FailureDomains {
  return new FailureDomains(
    nodesOf(hardware).map((place, id) => ({ ...place, id })),
    code,
  );
}

function nodesOf(hardware: Hardware): NodePlace[] {
  return placesOf(hardware).flatMap((place) => Array.from({ length: nodesPerHost(hardware) }, () => place));
}
