import { expect, test } from 'vitest';
import type { Call } from '../../cli/call.ts';
import { nextSteps } from './report.ts';

test('the command that replaces a missing disk names the config and the host of a cluster', () => {
  const planned = {
    host: {
      name: 'b',
      config: { file: 'cluster.toml', disks: { copy_state: false } },
      missingFiles: [{ path: `${process.cwd()}/cluster.toml` }],
    },
    layout: { missing: [{ role: 'node', path: '/mnt/a' }] },
  } as unknown as Parameters<typeof nextSteps>[1];
  expect(nextSteps({} as unknown as Call, planned).join('\n')).toContain(
    "'s3d disk replace /mnt/a -config cluster.toml -node-host b'",
  );
});
