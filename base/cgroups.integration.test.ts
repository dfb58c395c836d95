/** A machine has one layout of cgroups, so the others are given as files. Real groups: tests/integration/server/cgroups.test.ts. */
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { cgroupLimits } from './cgroups.ts';

const v2 = '30 20 0:26 / HERE/v2 rw shared:4 - cgroup2 cgroup2 rw,nsdelegate';
const v1 = (controllers: string, root: string): string =>
  `31 20 0:27 ${root} HERE/${controllers} rw - cgroup cgroup rw,${controllers}`;

test.each<[string, Record<string, string>, object]>([
  ['no cgroups', {}, {}],
  [
    'version 2, in slices',
    {
      cgroup: '0::/a/b:c/d',
      mountinfo: v2,
      'v2/a/memory.max': '1000',
      'v2/a/cpu.max': '75000 50000',
      'v2/a/b:c/memory.max': '2000',
      'v2/a/b:c/cpu.max': 'max 100000',
      'v2/a/b:c/d/memory.max': 'max',
      'v2/a/b:c/d/memory.high': '900',
      'v2/a/b:c/d/cpu.max': '400000 100000',
    },
    { memoryBytes: 900, memoryAboveBytes: 1000, cores: 1.5 },
  ],
  [
    'version 2, in a container',
    { cgroup: '0::/', mountinfo: v2, 'v2/memory.max': '1000' },
    { memoryBytes: 1000 },
  ],
  [
    'version 1, in a container below a hidden limit',
    {
      cgroup: '3:cpuset:/\n2:cpu,cpuacct:/pod\\x2d1\n1:memory:/pod\\x2d1\n0::/',
      mountinfo: [
        v1('memory', '/pod\\134x2d1'),
        v1('cpu,cpuacct', '/pod\\134x2d1'),
        v1('cpuset', '/'),
        v2,
      ].join('\n'),
      'memory/memory.limit_in_bytes': '9223372036854771712',
      'memory/memory.stat': 'rss 1\nhierarchical_memory_limit 1000',
      'cpu,cpuacct/cpu.cfs_quota_us': '15000',
      'cpu,cpuacct/cpu.cfs_period_us': '100000',
    },
    { memoryBytes: 1000, cores: 0.15 },
  ],
  [
    'a mount of another group',
    { cgroup: '1:memory:/a', mountinfo: v1('memory', '/b'), 'memory/memory.limit_in_bytes': '1' },
    {},
  ],
])('finds the limits with %s', async (_, files, limits) => {
  const folder = await mkdtemp(join(tmpdir(), 's3d-cgroups-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  for (const [name, text] of Object.entries(files)) {
    await mkdir(dirname(join(folder, name)), { recursive: true });
    await writeFile(join(folder, name), `${text.replaceAll('HERE', folder)}\n`);
  }
  expect(cgroupLimits(folder)).toEqual({
    memoryBytes: Infinity,
    memoryAboveBytes: Infinity,
    cores: Infinity,
    ...limits,
  });
});
