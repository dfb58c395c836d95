import { DrivenLife } from '../driven.ts';
import type { Parts } from '../simulation.ts';
import { StoredLog } from './stored_log.ts';
import { StoredState } from './stored_state.ts';
import { StoredDisk, type StoredWorld } from './stored_world.ts';

/** Returns the parts that make a simulation use the real log and the real state machine. */
export function storedParts(world: StoredWorld): Parts {
  return {
    newDisk: (snapshot) => new StoredDisk(snapshot, world),
    newLife: (id, disk, surroundings) =>
      new DrivenLife(id, disk, surroundings, {
        newState: (place) => new StoredState(place, world),
        newLog: (place) => new StoredLog(place, world),
      }),
    settled: () => world.settled(),
    keepsLogForFollowers: true,
  };
}
