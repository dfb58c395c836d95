import { DrivenLife } from './driven.ts';
import type { Overrides } from './settings.ts';
import { Simulation, type Outcome, type Parts } from './simulation.ts';
import { storedParts } from './stored/stored_parts.ts';
import { StoredWorld } from './stored/stored_world.ts';

/**
 * Real parts of a simulated replica in addition to the Raft core: the driver, or the driver and the state machine on
 * LevelDB.
 */
export type RealParts = 'driver' | 'stored';

interface Options {
  readonly overrides?: Overrides;
  readonly parts?: Parts;
  readonly real?: RealParts;
}

/** Simulates the history that a seed determines. */
export async function simulateSeed(seed: number, options: Options = {}): Promise<Outcome> {
  const { overrides = {}, parts = {}, real } = options;
  if (real === undefined) return new Simulation(seed, { overrides, parts }).run();
  if (real === 'driver') {
    const newLife: Parts['newLife'] = (id, disk, world) => new DrivenLife(id, disk, world);
    return new Simulation(seed, {
      overrides,
      parts: { ...parts, newLife, keepsLogForFollowers: true },
    }).runAsync();
  }
  await using world = new StoredWorld();
  return await new Simulation(seed, { overrides, parts: { ...parts, ...storedParts(world) } }).runAsync();
}
