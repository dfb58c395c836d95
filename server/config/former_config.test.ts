import { expect, test } from 'vitest';
import { refuseFormerReplicas } from './former_config.ts';

/** Returns a start with these hosts in the config, by the IDs of their replicas, on a machine that remembers others. */
function start(configured: Record<number, string>, remembered: Record<number, string>): () => void {
  const placed = (hosts: Record<number, string>) =>
    Object.entries(hosts).map(([id, host]) => ({ id: Number(id), host, voter: host !== 'reader' }));
  const context = { config: { file: 'old.toml', db: placed(configured) }, roles: { isWholeStore: true } };
  return () => refuseFormerReplicas(context as never, placed(remembered) as never);
}

const loopback = { 1: '127.0.0.1', 2: '127.0.0.1', 3: '127.0.0.1' };

test("a machine's former config is refused when most voters are on other hosts", () => {
  expect(start(loopback, { 1: 'a', 4: 'b', 5: 'c' })).toThrow('start it with the config of the cluster');
});

test("a cluster's replicas may move to one machine by their config", () => {
  const cluster = { 1: 'a', 2: 'b', 3: 'c' };
  expect(start({ 1: '127.0.0.1', 2: '127.0.0.2', 3: '127.0.0.3' }, cluster)).not.toThrow();
  expect(start(loopback, { ...cluster, 4: 'reader' })).not.toThrow();
});
