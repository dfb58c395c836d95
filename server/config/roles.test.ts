import { describe, expect, test } from 'vitest';
import type { Config } from './config.ts';
import { loadConfig } from './load.ts';
import { parseFlags } from './flags.ts';
import { adminUsesTls, chooseRoles, type Roles } from './roles.ts';

const cluster = await loadConfig('cluster.toml');
const dev = await loadConfig('config/dev.toml');

function roles(argv: string, config: Config, isLocal: (host: string) => boolean = () => true): Roles {
  return chooseRoles(parseFlags(argv === '' ? [] : argv.split(' '), {}), config, isLocal);
}

/** The cluster with a host of its own for each node; db replicas on the first three. */
const spread: Config = {
  ...cluster,
  nodes: cluster.nodes.map((node) => ({ ...node, host: `10.0.0.${node.id + 1}` })),
  db: cluster.db.map((db) => ({ ...db, host: `10.0.0.${db.id}` })),
};

describe('chooseRoles', () => {
  test('the filesystem backend is a gateway and nothing else', () => {
    const filesystem: Config = { ...dev, backend: 'filesystem' };
    expect(roles('', filesystem)).toEqual({ gateway: true, nodes: [], dbs: [], isWholeStore: false });
    expect(() => roles('-node 1', filesystem)).toThrow('-node: the filesystem backend has no shard nodes');
    expect(() => roles('-db-node 1', filesystem)).toThrow('-db-node: the filesystem backend has no database');
  });

  test('without -node, one process runs every node and database of the config', () => {
    const chosen = roles('-backend distributed', cluster);
    expect(chosen.isWholeStore).toBe(true);
    expect(chosen.nodes).toHaveLength(5);
    expect(chosen.dbs.map((db) => db.id)).toEqual([1, 2, 3]);
  });

  test.each([
    ['-backend distributed', ['10.0.0.1'], 'unavailable'],
    ['-backend distributed', ['10.0.0.1', '10.0.0.2'], 'config'],
    ['-backend distributed', ['store.example'], 'config'],
    ['-db', ['10.0.0.1', '10.0.0.2'], 'unavailable'],
    ['-db', ['store.example'], 'config'],
  ])('%s on a machine that lacks %j is an error of the kind %s', (argv, hosts, kind) => {
    const place = <T>(entry: T, at: number): T => ({ ...entry, host: hosts[at % hosts.length] });
    const config = { ...cluster, nodes: cluster.nodes.map(place), db: cluster.db.map(place) };
    expect(() => roles(argv, config, () => false)).toThrow(expect.objectContaining({ kind }));
  });

  test('one process for all nodes is refused where the config names other hosts', () => {
    expect(() => roles('-backend distributed', spread, (host) => host === '10.0.0.1')).toThrow(
      'names other hosts (10.0.0.2',
    );
  });

  test('-node N alone on its host brings the database of that host along', () => {
    expect(roles('-backend distributed -node 1', spread).dbs.map((db) => db.id)).toEqual([2]);
    expect(roles('-backend distributed -node 4', spread).dbs).toEqual([]);
  });

  test('-node N on a shared host runs no database', () => {
    expect(roles('-backend distributed -node 1', cluster)).toMatchObject({
      dbs: [],
      gateway: true,
      isWholeStore: false,
    });
  });

  test('-node N without [[db]] would make a universe of its own', () => {
    expect(() => roles('-backend distributed -node 1', dev)).toThrow('has no [[db]]');
    expect(() => roles('-backend distributed -node 9', cluster)).toThrow(
      'no [[nodes]] with id 9; it has 0, 1, 2, 3, 4',
    );
  });

  test('-db runs the one database of this host, or asks which', () => {
    expect(roles('-db', spread, (host) => host === '10.0.0.2').dbs.map((db) => db.id)).toEqual([2]);
    expect(roles('-db -db-node 3', cluster)).toMatchObject({
      gateway: false,
      nodes: [],
      dbs: [{ id: 3, raft_port: 7662 }],
    });
    expect(() => roles('-db', cluster)).toThrow(
      'several [[db]] on this host (ids 1, 2, 3); choose one with -db-node ID',
    );
    expect(() => roles('-db -db-node 9', cluster)).toThrow('no [[db]] with id 9; it has 1, 2, 3');
  });
});

test('without TLS, the admin listener is plain on loopback addresses only', () => {
  const secure = (host: string, tls: boolean): boolean => adminUsesTls({ ...dev, host, tls });
  expect(['127.0.0.1', '::1', 'localhost'].map((host) => secure(host, false))).toEqual([false, false, false]);
  expect(['0.0.0.0', '::', '10.0.0.1', 'gateway'].filter((host) => !secure(host, false))).toEqual([]);
  expect(secure('127.0.0.1', true)).toBe(true);
});
