import { expect, test } from 'vitest';
import { parseVolumes } from '../volumes.ts';
import { hostsOfLine, lineText, parseLineText, portsOf } from './line.ts';

function parseLine(urls: readonly string[], port: number) {
  const volumes = parseVolumes(urls, 'server');
  return hostsOfLine(volumes.kind === 'hosts' ? volumes.disks : [], port);
}

const three = ['http://a/d', 'http://b/d', 'http://c/d'];

test('groups the disks by host, in the order of the URLs', () => {
  const urls = ['b:9100/x', '[FD00:0::1]/x', 'A/x/', 'a:9000/y', 'b:9100/y', '[fd00::1]/y'];
  const disks = ['/x', '/y'];
  expect(
    parseLine(
      urls.map((url) => `https://${url}`),
      9000,
    ),
  ).toEqual([
    { host: 'b', port: 9100, disks },
    { host: 'fd00::1', port: 9000, disks },
    { host: 'a', port: 9000, disks },
  ]);
});

test('spellings of one line have one text, and another order has another', () => {
  const text = lineText(parseLine(three, 9000));
  expect(lineText(parseLine(['https://A:9000/d/', 'https://b/d', 'https://c//d'], 9000))).toBe(text);
  expect(lineText(parseLine(three.toReversed(), 9000))).not.toBe(text);
});

test('the text of a line gives its hosts back', () => {
  const hosts = parseLine(
    ['http://a/my disk', 'http://a/x,y', 'http://[fd00::1]:9100/d', 'http://10.0.0.3/d'],
    9000,
  );
  expect(parseLineText(lineText(hosts))).toEqual(hosts);
});

test.for([
  [['https://d/d'], 'mix http:// and https://'],
  [['http://a:9001/e'], 'ports 9000 and 9001'],
  [['http://a/d'], 'given twice'],
  [['http://localhost/d'], "can't reach 'localhost'"],
] as const)('refuses %s', ([more, message]) => {
  expect(() => parseLine([...three, ...more], 9000)).toThrow(message);
});

test('refuses two hosts', () => {
  expect(() => parseLine(three.slice(1), 9000)).toThrow('at least 3 hosts');
});

test('the ports between hosts move with the port for clients', () => {
  expect(portsOf({ host: 'a', port: 9000 })).toEqual({
    exchange: 6650,
    relay: 6651,
    db: 6660,
    raft: 7660,
    node: 7700,
  });
  expect(portsOf({ host: 'a', port: 9100 }).exchange).toBe(6750);
});
