import { expect, test } from 'vitest';
import { nothingToRepair, type ClusterView } from './cluster_view.ts';
import { examine } from './examination.ts';

const calm = {
  ...{ obstacles: async () => [], writeObstacles: async () => [], disks: async () => [] },
  ...{ databases: async () => [], nodes: async () => [], repair: async () => nothingToRepair },
} as unknown as ClusterView;

test('the verdict is about the members of now, not those of the last poll', async () => {
  let hasRead = false;
  const { health } = await examine({
    ...calm,
    warnings: async () => (hasRead ? ['objects have no parity'] : []),
    wasOutdated: () => Promise.resolve().then(() => (hasRead = true)),
  });
  expect(health.warnings).toEqual(['objects have no parity']);
});

test("the verdict isn't good if the members can't be read", async () => {
  expect((await examine({ ...calm, wasOutdated: async () => false })).health.verdict).toBe('good');
  const { health } = await examine({ ...calm, wasOutdated: () => Promise.reject(new Error('away')) });
  expect(health.verdict).not.toBe('good');
});
