import { expect, test } from 'vitest';
import type { Call } from '../../cli/call.ts';
import { nextSteps } from './report.ts';

test.each([
  ['/mnt/a', "'s3d disk replace /mnt/a -config cluster.toml -node-host b'"],
  ['/mnt/a b', "`s3d disk replace '/mnt/a b' -config cluster.toml -node-host b`"],
])(
  'the command that replaces the missing disk %s names the config and the host of a cluster',
  (path, command) => {
    const planned = {
      host: {
        name: 'b',
        config: { file: 'cluster.toml', disks: { copy_state: false } },
        missingFiles: [{ path: `${process.cwd()}/cluster.toml` }],
      },
      layout: { missing: [{ role: 'node', path }] },
    } as unknown as Parameters<typeof nextSteps>[1];
    expect(nextSteps({} as unknown as Call, planned).join('\n')).toContain(command);
  },
);
