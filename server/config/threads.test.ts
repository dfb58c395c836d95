import { expect, it } from 'vitest';
import { withFittedCaches } from './cache_sizes.ts';
import type { Config } from './config.ts';
import { memoryPlan } from './memory.ts';
import type { Roles } from './roles.ts';
import { configSchema } from './schema.ts';
import { gatewaysWithin, memoryBudget, threadPlan } from './threads.ts';

const mib = 1024 ** 2;
const gib = 1024 ** 3;
const machine = { isLinux: true, cores: 16, memoryBytes: 64 * gib, limitBytes: 64 * gib };

/** Returns a store with four disks on each host, and the roles of a process that runs the first `own` of them. */
function store(settings: object, { hosts = 1, own = 4 } = {}): { config: Config; roles: Roles } {
  const nodes = Array.from({ length: 4 * hosts }, (_, id) => ({
    id,
    host: `h${id >> 2}`,
    port: 1,
    path: 'p',
  }));
  const config = configSchema.parse({ version: '1.0', nodes, ...settings }) as unknown as Config;
  return {
    config,
    roles: { gateway: true, nodes: config.nodes.slice(0, own), dbs: [], isWholeStore: own === nodes.length },
  };
}

it.each([
  ['many cores', store({}), {}, [12, 4]],
  ['three cores', store({}), { cores: 3 }, [2, 2]],
  ['two cores', store({}), { cores: 2 }, [1, 0]],
  ['another system', store({}), { isLinux: false }, [1, 0]],
  ['a small cgroup', store({}), { limitBytes: gib }, [1, 0]],
  ['a budget', store({ memory: '2GiB' }), {}, [3, 3]],
  ['a served directory', store({ buckets: [{ name: 'b', pathname: 'p' }] }), {}, [1, 0]],
  ['four processes on the host', store({}, { own: 1 }), {}, [3, 1]],
  ['a hundred hosts', store({}, { hosts: 100 }), {}, [8, 4]],
  ['an explicit number', store({ gateways: 4, memory: '2GiB' }), { cores: 2 }, [4, 4]],
  ['an explicit number in a small cgroup', store({ gateways: 4 }), { limitBytes: gib }, [4, 0]],
])('plans the threads for %s', (_, { config, roles }, differences, [gateways, diskThreads]) => {
  expect(threadPlan(config, roles, { ...machine, ...differences })).toEqual({ gateways, diskThreads });
});

it("divides PostgreSQL's connections among the processes", () => {
  expect([1, 3, 10].map((hosts) => gatewaysWithin(100, store({}, { hosts })))).toEqual([11, 3, 1]);
});

it("divides a host's memory among its processes, and a budget among the threads", () => {
  const { config, roles } = store({}, { own: 1 });
  expect(memoryBudget(config, roles, machine)).toBe(16 * gib);
  const { ofThread, fixedBytes } = memoryPlan(config, {
    roles,
    machine,
    threads: { gateways: 8, diskThreads: 1 },
  });
  expect(
    fixedBytes + 9 * (ofThread.transferBytes + ofThread.writeBytes + ofThread.readAheadBytes),
  ).toBeLessThan(16 * gib);
});

it('shrinks only the caches whose size is not given', () => {
  const written = { version: '1.0', memory: '512MiB', metadata: { row_cache: '8MiB' } };
  expect(withFittedCaches(configSchema.parse(written), written)).toMatchObject({
    metadata: { block_cache: 16 * mib, row_cache: 8 * mib },
    cache: { location_size: 8 * mib },
  });
});
