import { expect, onTestFinished, test, vi } from 'vitest';
import { entryOf } from '../../../server/config/disks_file.ts';
import { loadConfig } from '../../../server/config/load.ts';
import { saveDiskEntries } from '../../../server/disks/save_entries.ts';
import { writeTestConfig } from '../../../tests/harness/test_config.ts';
import type { Call } from '../../cli/call.ts';
import { AdminClient } from '../client/admin_client.ts';
import { removeDisk } from './disk_remove.ts';

test.each([
  ['is a member again', { nodes: [{ id: 0, membership: 'active' }], repair: {} }],
  ['does not answer', { nodes: [], repair: null }],
])('a disk that was let go is not called free: %s', async (message, answer) => {
  const files = await writeTestConfig({ nodes: 6, databases: 1 });
  const open = vi.spyOn(AdminClient, 'open').mockResolvedValue({ call: async () => answer } as never);
  onTestFinished(() => files.remove().finally(() => open.mockRestore()));
  const config = await loadConfig(files.file);
  const entry = entryOf(config, 'node', config.nodes[0]!);
  await saveDiskEntries(config, [{ ...entry, state: 'released' }]);
  const call: unknown = {
    arg: () => entry.path,
    has: () => false,
    text: (flag: string) => (flag === 'config' ? files.file : undefined),
    output: { result: () => undefined },
  };
  await expect(removeDisk(call as Call)).rejects.toThrow(message);
});
