import { rm, symlink } from 'node:fs/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { entryOf } from '../../../server/config/disks_file.ts';
import { loadConfig } from '../../../server/config/load.ts';
import { saveDiskEntries } from '../../../server/disks/save_entries.ts';
import { writeTestConfig } from '../../../tests/harness/test_config.ts';
import type { Call } from '../../cli/call.ts';
import { AdminClient } from '../client/admin_client.ts';
import { removeDisk } from './disk_remove.ts';

/** Returns the command for a disk that was let go. `answer` is that of `GET /nodes`. */
async function released(answer: object) {
  const files = await writeTestConfig({ nodes: 6, databases: 1 });
  const open = vi.spyOn(AdminClient, 'open').mockResolvedValue({ call: async () => answer } as never);
  onTestFinished(() => files.remove().finally(() => open.mockRestore()));
  const config = await loadConfig(files.file);
  const entry = entryOf(config, 'node', config.nodes[0]!);
  await saveDiskEntries(config, [{ ...entry, state: 'released' }]);
  const result = vi.fn();
  const call: unknown = {
    arg: () => entry.path,
    has: () => false,
    text: (flag: string) => (flag === 'config' ? files.file : undefined),
    output: { result },
  };
  return { config, result, remove: () => removeDisk(call as Call) };
}

test.each([
  ['is a member again', { nodes: [{ id: 0, membership: 'active' }], repair: {} }],
  ['does not answer', { nodes: [], repair: null }],
])('a disk that was let go is not called free: %s', async (message, answer) => {
  await expect((await released(answer)).remove()).rejects.toThrow(message);
});

test("a disk is not called free while the link to a key can't be followed", async () => {
  const { config, result, remove } = await released({ nodes: [], repair: {} });
  const key = config.cluster.secret_file;
  await rm(key, { force: true });
  await symlink(key, key);
  await remove();
  expect(result.mock.lastCall).toMatchObject([{ kept: [key] }, expect.stringContaining("can't tell")]);
});
