import { expect, onTestFinished, test } from 'vitest';
import { MemberRegistry } from '../../backend/distributed/members/member_registry.ts';
import { seedMembers } from '../../backend/distributed/members/members.ts';
import { auditHaltedKey } from '../../backend/state/lineage.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { quietLogger as logger } from '../../base/testing/quiet_logger.ts';
import { systemClock } from '../../base/time/clock.ts';
import { clusterControl } from './cluster_control.ts';

/** Returns the control of six nodes, whose metadata was restored. */
async function restored(setSize?: number) {
  const state = new MemoryState();
  const nodes = [1, 2, 3, 4, 5, 6].map((id) => ({ id, host: `host${id}`, port: 1 }));
  const seeds = seedMembers(nodes, setSize);
  const registry = await MemberRegistry.open({ state, clock: systemClock, logger, seeds });
  onTestFinished(() => registry.close());
  await state.set('state', auditHaltedKey, Buffer.from('restored'));
  const code = { withoutNeedFor: <T>(set: T) => set };
  return {
    control: clusterControl({ registry, state, nodes: () => [], logger, shards: () => 3, code }),
    leaving: () => registry.current.members.map((one) => one.state).filter((one) => one !== 'active'),
  };
}

test('while deletion is halted, a node can be drained but not removed', async () => {
  const { control, leaving } = await restored();
  await expect(control.remove(2)).rejects.toMatchObject({ code: 'audit_halted' });
  expect(leaving()).toEqual([]);
  await control.drain(2);
  expect(leaving()).toEqual(['draining']);
  await control.resumeAudit();
  await control.remove(2);
  expect(leaving()).toEqual(['removing']);
});

test('while deletion is halted, an erasure set can be drained but not removed', async () => {
  const { control, leaving } = await restored(3);
  await expect(control.changeSet(1, 'remove')).rejects.toMatchObject({ code: 'audit_halted' });
  expect(leaving()).toEqual([]);
  await control.changeSet(1, 'drain');
  expect(leaving()).toEqual(['draining', 'draining', 'draining']);
  await control.resumeAudit();
  await control.changeSet(1, 'remove');
  expect(leaving()).toEqual(['removing', 'removing', 'removing']);
});
