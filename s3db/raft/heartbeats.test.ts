import { expect, it } from 'vitest';
import { Group, Replica, command } from './testing/replica.ts';

const electionTicks = 16;
const heartbeatTicks = 3;

/** Returns three replicas with s3d's timing, of which the first leads, and a count of its heartbeats. */
function group(): { readonly group: Group; readonly heartbeats: () => number } {
  const core = { electionTicks, heartbeatTicks };
  const replicas = new Group(...[1n, 2n, 3n].map((id) => new Replica({ id, core })));
  replicas.elect(1n);
  replicas.tick(20);
  let count = 0;
  replicas.cut = ({ type }) => {
    if (type === 'heartbeat') count++;
    return false;
  };
  return { group: replicas, heartbeats: () => count };
}

it('a leader sends half as many heartbeats while its followers have everything', () => {
  const { group: replicas, heartbeats } = group();
  replicas.tick(60);
  expect(heartbeats()).toBe((2 * 60) / (2 * heartbeatTicks));
  expect(replicas.at(1n).core.status()).toMatchObject({ role: 'leader', term: 1 });
});

it('a leader sends all heartbeats while a follower lacks entries, so that lost ones are sent again soon', () => {
  const { group: replicas } = group();
  let heartbeats = 0;
  replicas.cut = ({ type, to }) => {
    if (type === 'heartbeat') heartbeats++;
    return to === 3n;
  };
  replicas.at(1n).core.propose(command('x'));
  replicas.tick(60);
  expect(heartbeats).toBe((2 * 60) / heartbeatTicks);
});

it('no follower starts an election when one heartbeat of an idle leader is lost', () => {
  const { group: replicas } = group();
  let heartbeats = 0;
  // Every second heartbeat to each follower is lost.
  replicas.cut = ({ type }) => type === 'heartbeat' && Math.floor(heartbeats++ / 2) % 2 === 0;
  replicas.tick(600);
  expect(replicas.at(1n).core.status()).toMatchObject({ role: 'leader', term: 1 });
});
