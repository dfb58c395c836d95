import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { codeText } from '../../backend/distributed/erasure/codec.ts';
import { FailureDomains, type NodePlace } from '../../backend/distributed/placement/failure_domains.ts';
import { Ring } from '../../backend/distributed/placement/placement.ts';
import { databasePlaces, placesOf } from './places.ts';
import { parseHosts, type Hardware } from './cluster_choice.ts';
import { defaultCode, defaultVoters, parseCode, toleranceOf } from './protection.ts';

function defaultPlan(hostCount: number, diskCount: number) {
  const names = (count: number): string[] => Array.from({ length: count }, (_, at) => `n${at}`);
  const hardware: Hardware = { hosts: names(hostCount), disks: names(diskCount) };
  return { ...hardware, code: defaultCode(hardware), voters: defaultVoters(hardware) };
}

test('each default code survives a host, and the ring keeps what init promises', () => {
  for (const hosts of [3, 4, 5, 6, 8, 9, 12]) {
    for (const disks of [1, 2, 3]) {
      const plan = defaultPlan(hosts, disks);
      const { data, parity } = parseCode(codeText(plan.code), plan);
      const { reads: hostsForReads, writes: hostsForWrites } = toleranceOf(plan, 'host');
      expect(hostsForWrites).toBeGreaterThanOrEqual(1);
      expect(hostsForReads).toBe(hosts >= 5 ? 2 : 1);
      const ring = new Ring(
        Array.from({ length: hosts * disks }, (_, id) => ({ id, host: `n${id % hosts}`, weight: 0.05 })),
      );
      for (let object = 0; object < 20; object++) {
        const holders = ring.order(randomBytes(32)).first(data + parity);
        const counts = [...Map.groupBy(holders, ({ host }) => host).values()].map(({ length }) => length);
        const worst = counts.toSorted((a, b) => b - a).slice(0, hostsForReads);
        expect(worst.reduce((sum, count) => sum + count)).toBeLessThanOrEqual(parity);
      }
    }
  }
});

test('with three zones of any sizes, reads and writes survive each zone by default', () => {
  for (const sizes of ['111', '211', '221', '222', '411', '333', '444', '921']) {
    for (const disks of [1, 2, 4]) {
      const ofHosts = ['a', 'b', 'c'].flatMap((zone, at) => Array<string>(Number(sizes[at])).fill(zone));
      const hardware = {
        ...defaultPlan(ofHosts.length, disks),
        zones: new Map(ofHosts.map((zone, at) => [`n${at}`, zone])),
      };
      const plan = { ...hardware, code: defaultCode(hardware), voters: defaultVoters(hardware) };
      const { data, parity } = parseCode(codeText(plan.code), plan);
      const nodes = placesOf(plan).flatMap((place) => plan.disks.map(() => place));
      const candidates = nodes.map((place, id) => ({ ...place, id }));
      const holders = new FailureDomains(candidates, plan.code).choose({
        staying: [],
        candidates,
        count: data + parity,
      });
      for (const lost of ['a', 'b', 'c']) {
        const left = (members: readonly NodePlace[]): number =>
          members.filter(({ zone }) => zone !== lost).length;
        expect(left(holders), sizes).toBeGreaterThanOrEqual(data);
        expect(left(nodes), sizes).toBeGreaterThan(data);
        expect(left(databasePlaces(plan, plan.voters)), sizes).toBeGreaterThan(plan.voters / 2);
      }
      expect(toleranceOf(plan, 'zone')).toEqual({ reads: 1, writes: 1 });
    }
  }
});

test('the table in docs/deploy/cluster.md is what init chooses', () => {
  const page = readFileSync(new URL('../../docs/deploy/cluster.md', import.meta.url), 'utf8');
  const rows = [...page.matchAll(/^\| (\d+) \| (\d+) \| (\S+) \| \d+% \| (\d) \| (\d) \|$/gm)];
  expect(rows.length).toBeGreaterThan(5);
  for (const [row, hosts, disks, ...documented] of rows) {
    const plan = defaultPlan(Number(hosts), Number(disks));
    const { reads: hostsForReads, writes: hostsForWrites } = toleranceOf(plan, 'host');
    expect([codeText(plan.code), String(hostsForReads), String(hostsForWrites)], row).toEqual(documented);
  }
});

test('hosts are names, addresses and ranges, each in one spelling', () => {
  expect(parseHosts('Node{1...2}.test, 192.0.2.7,[2001:DB8:0::1]')).toEqual([
    ...['node1.test', 'node2.test', '192.0.2.7', '2001:db8::1'],
  ]);
});
