/**
 * `make bench-cgroups`: runs stores from `s3d init` under real memory limits, and fails if one misses its target.
 * Arguments choose the cases whose names contain one of them.
 */
import { compareCpuTime } from './cgroups/cpu_time.ts';
import { rebuildUnderLoad } from './cgroups/rebuild.ts';
import { print } from './print.ts';

const cases: Record<string, () => Promise<void>> = {
  'CPU time, filesystem backend': () => compareCpuTime(0),
  'CPU time, four disks': () => compareCpuTime(4),
  'rebuild, 512 MiB': () => rebuildUnderLoad({ limitMiB: 512 }),
  'rebuild, 1 GiB, gateways = 2': () => rebuildUnderLoad({ limitMiB: 1024, gateways: 2 }),
  'rebuild, 1 GiB, gateways = 4': () => rebuildUnderLoad({ limitMiB: 1024, gateways: 4 }),
  'rebuild, 1 GiB on the group above, 64 cores': () =>
    rebuildUnderLoad({ limitMiB: 1024, isLimitAbove: true, cores: 64 }),
};
const chosen = process.argv.slice(2);
for (const [name, run] of Object.entries(cases)) {
  if (chosen.length > 0 && !chosen.some((part) => name.includes(part))) continue;
  print(name);
  await run().catch((error: unknown) => {
    print(`  MISSED: ${String(error)}`);
    process.exitCode = 1;
  });
}
