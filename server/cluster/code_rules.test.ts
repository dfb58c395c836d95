import { expect, it } from 'vitest';
import { codeText, parseCodeText } from '../../backend/distributed/erasure/codec.ts';
import { addMember, seedMembers } from '../../backend/distributed/members/members.ts';
import { defaultCode } from '../../provision/plan/protection.ts';
import { betterCode, grownCode, isFirstCode, lossesOf, misfitOf, type CodedStore } from './code_rules.ts';

/** @param hosts one letter for each disk, which is the name of its host. `zones` is the same for zones. */
function storeOf(
  hosts: string,
  code: string,
  more: { zones?: string; setSize?: number; down?: number } = {},
): CodedStore {
  const nodes = Array.from(hosts, (host, id) => ({ id, host, port: id + 1, zone: more.zones?.[id] }));
  const usable = nodes.slice(more.down).map(({ id }) => id);
  return { members: seedMembers(nodes, more.setSize), current: parseCodeText(code)!, classes: [], usable };
}

it.each([
  ['4+2', 'the store has 5', storeOf('aaaaa', '2+2')],
  ['3+2', 'only 4 can take shards', storeOf('aaaaa', '2+2', { down: 1 })],
  ['4+0', 'loss of one disk', storeOf('aaaa', '2+2')],
  ['7+2', 'loss of one host', storeOf('aaabbbccc', '4+2')],
  ['5+1', 'loss of one zone', storeOf('abcdef', '3+3', { zones: 'xxyyzz' })],
  ['2+1', 'formatted for 4', storeOf('aaaaaaaa', '2+2', { setSize: 4 })],
  ['4+2', 'formatted for 4', storeOf('aaaaaaaa', '2+2', { setSize: 4 })],
])('refuses %s: %s', (code, reason, store) => {
  expect(misfitOf(parseCodeText(code)!, store)).toContain(reason);
});

it.each([
  ['4+2', [], storeOf('aaaaaa', '2+2')],
  ['1+3', [], storeOf('aaaaaaaa', '2+2', { setSize: 4, down: 1 })],
  [
    '4+2',
    ['objects survive the loss of 2 disks instead of 3', 'writes stop when one host fails'],
    storeOf('aabbcc', '3+3'),
  ],
])('allows %s with the losses %j', (text, losses, store) => {
  const code = parseCodeText(text)!;
  expect([misfitOf(code, store), lossesOf(code, store)]).toEqual([undefined, losses]);
});

it.each([
  ['1+1', storeOf('aa', '1+0')],
  ['3+2', storeOf('aaaaa', '2+2')],
  ['8+4', storeOf('a'.repeat(12), '4+2')],
  ['3+3', storeOf('aabbcc', '2+2')],
  [undefined, storeOf('a'.repeat(12), '4+2', { down: 1 })],
  [undefined, storeOf('a'.repeat(13), '10+2')],
  [undefined, storeOf('aaaaa', '1+3')],
  [undefined, storeOf('aaaaaaaa', '2+2', { setSize: 4 })],
])('suggests %s in case %#', (expected, store) => {
  const code = betterCode(store);
  expect(code && codeText(code)).toBe(expected);
});

it('suggests nothing to a store that init has just made', () => {
  for (let count = 3; count <= 13; count++) {
    for (const disks of [['x'], ['x', 'y'], ['x', 'y', 'z']]) {
      const hosts = Array.from('abcdefghijklm').slice(0, count);
      const code = codeText(defaultCode({ hosts, disks }));
      expect(betterCode(storeOf(hosts.join('').repeat(disks.length), code))).toBeUndefined();
    }
  }
});

it.each([
  ['aa', '1+0', '1+1'],
  ['aaaa', '1+0', '2+2'],
  ['aaaaaa', '2+2', '4+2'],
  ['aaaaaabbbbbbcccccc', '4+2', '4+2'],
  ['aaaaaabbcc', '4+2', '3+2'],
  ['aaaaaabc', '4+2', '1+2'],
  ['aaabbcc', '1+2', '3+2'],
  // Objects with 3+2 would not survive the larger host.
  ['aaabb', '2+2', '2+2'],
  // A third parity shard is not given up for space.
  ['aaabbbccc', '3+3', '3+3'],
])('the disks %s turn the code %s into %s', (hosts, before, after) => {
  expect(codeText(grownCode(storeOf(hosts, before)))).toBe(after);
});

it.each([
  ['a', '1+0', true],
  ['aaaa', '2+2', true],
  ['aaaaaa', '2+2', false],
  ['aabbcc', '3+3', true],
  ['abc', '2+1', false],
])('a store that began with %s and %s has the code that s3d chose: %s', (hosts, code, isFirst) => {
  const { members, current } = storeOf(hosts, code);
  expect(isFirstCode(current, addMember(members, { id: 20, host: 'a', port: 99 }))).toBe(isFirst);
});
