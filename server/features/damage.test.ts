import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { listDamage, maxListedDamage } from '../../backend/engine/content/damage_list.ts';
import { openFixture } from '../../backend/engine/testing/fixture.ts';
import { clusterMaintenance } from '../cluster/cluster_maintenance.ts';
import { damage } from './damage.ts';

it('warns of damage that found no room on the list after the named objects are gone, until a scrub is ordered', async () => {
  const fixture = await openFixture();
  onTestFinished(fixture.close);
  const { state } = fixture;
  const engine = { state, logger: pino({ enabled: false }) };
  const contentId = Uint8Array.of(1);
  await state.set('objects', contentId, Uint8Array.of(0));
  for (let id = 0; id <= maxListedDamage; id++)
    await listDamage(engine, {
      bucket: 'b',
      key: 'k',
      isMismatch: false,
      contentId,
      partId: Uint8Array.of(id),
    });
  await state.delete('objects', contentId);

  const part = damage.open!({ engine, context: { shutdown: { add: () => undefined } } } as never);
  const warnings = damage.warnings!({ part } as never);
  await expect.poll(warnings).toEqual([expect.stringContaining('more objects were damaged')]);
  await clusterMaintenance(engine as never, { state } as never).orderScrub('start');
  await expect.poll(warnings).toEqual([]);
});
