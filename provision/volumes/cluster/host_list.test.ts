import { expect, test } from 'vitest';
import { addMember, isReserved, seedMembers } from '../../../backend/distributed/members/members.ts';
import { isAdmitted, lacking, type HostList } from './host_list.ts';
import { admit } from './host_list_changes.ts';

const a = { host: 'a', port: 9000, disks: ['/d'] };
const b = { host: 'b', port: 9000, disks: ['/d', '/e'] };
const hostList: HostList = {
  ...{ version: 0, count: 1, code: { data: 1, parity: 0 }, hadMounts: true },
  hosts: [{ ...a, disks: [{ path: '/d', node: 0, port: 7700, state: 'member' }], replicas: [] }],
};
const store = { hostList, members: seedMembers([{ id: 0, host: 'a', port: 7700 }]) };

test('an admitted host is no member until it runs, and no line has to name it', () => {
  const { hostList, members } = admit(b, store);
  expect(members.members.filter(isReserved).map(({ id }) => id)).toEqual([1, 2]);
  expect([isAdmitted(store.hostList, b), isAdmitted(hostList, b)]).toEqual([false, true]);
  expect(lacking(hostList, [a])).toEqual([]);
  const joined = addMember(members, { id: 1, host: 'b', port: 7700 });
  expect(joined.members.filter(isReserved).map(({ id }) => id)).toEqual([2]);
});

test('a corrected line is admitted anew, and a folder that stays keeps its ID', () => {
  const corrected = { ...b, disks: ['/f', '/d'] };
  const first = admit(b, store);
  expect(isAdmitted(first.hostList, corrected)).toBe(false);
  expect(admit(corrected, first).hostList.hosts[1]?.disks.map(({ node }) => node)).toEqual([3, 1]);
});

test.for([{ host: 'aa' }, { port: 9100 }, { disks: ['/e'] }])('a line must not rename %o', (change) => {
  expect(lacking(hostList, [{ ...a, ...change }, b])).toEqual(['a:9000/d']);
});
