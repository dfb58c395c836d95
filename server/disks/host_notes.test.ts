import { expect, onTestFinished, test, vi } from 'vitest';
import { hostNotes } from './host_notes.ts';

vi.mock('./mounts/hidden_stores.ts', () => ({ noteHiddenStores: async () => async () => [] }));

test.each([
  ['linux', []],
  ['darwin', [expect.stringContaining('on macOS, a power cut can lose acknowledged writes')]],
] as const)('the notes about a host with %s', async (platform, problems) => {
  const context = { config: { backend: 'distributed' }, identity: {}, roles: { nodes: [] } };
  const read = await hostNotes(context as never, { directories: [], failed: [] } as never);
  const spy = vi.spyOn(process, 'platform', 'get').mockReturnValue(platform);
  onTestFinished(() => spy.mockRestore());
  expect((await read()).map(({ problem }) => problem)).toEqual(problems);
});
