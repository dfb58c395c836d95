import { setTimeout as sleep } from 'node:timers/promises';
import { chosen, type Fault } from '../fault.ts';
import { FaultPlan } from '../fault_plan.ts';
import { diskFaults } from './faults/disks.ts';
import { hostFaults } from './faults/hosts.ts';
import { Membership } from './faults/membership.ts';
import { networkFaults } from './faults/network.ts';
import { patroniFaults } from './faults/patroni.ts';
import { processFaults } from './faults/processes.ts';
import { realDiskFaults } from './faults/real_disks.ts';
import type { Scene } from './faults/scene.ts';
import { HostFleet } from './host_fleet.ts';
import type { NodeFleet } from './node_fleet.ts';
import { checkProtection, heal, whole } from './recovery.ts';

/** Minutes that a fault may take on average on a very busy machine. Usually, it takes half a minute. */
const minutesPerFault = 5;
/** Length from which a campaign has time for the long faults. */
const longFromMinutes = 20;

export interface NemesisOptions {
  /** Names of the faults to use; default: all. */
  readonly only: string | undefined;
  /** Milliseconds of one cycle: fault, recovery and rest. */
  readonly restMs: number;
  /** Planned length of the campaign. */
  readonly minutes: number;
}

/** Injects one fault after another. After each, waits until every object is as well protected as the layout allows. */
export class Nemesis {
  readonly #scene: Scene;
  readonly #restMs: number;
  readonly recoveriesMs: number[] = [];
  readonly plan: FaultPlan;

  private constructor(scene: Scene, plan: FaultPlan, restMs: number) {
    this.#scene = scene;
    this.plan = plan;
    this.#restMs = restMs;
  }

  /**
   * Creates a nemesis.
   * @throws RangeError if `only` names an unsupported fault
   */
  static async open(scene: Scene<NodeFleet | HostFleet>, options: NemesisOptions): Promise<Nemesis> {
    const { only, restMs, minutes } = options;
    const hasTime = only !== undefined || minutes >= longFromMinutes;
    const faults = chosen(await faultsOf(scene), only).filter(({ isLong }) => hasTime || isLong !== true);
    return new Nemesis(
      scene,
      new FaultPlan({ faults, random: scene.random.fork(), minutesPerFault }),
      restMs,
    );
  }

  /** Runs for the given time or until the signal aborts. The current fault is always completed. */
  async run(minutes: number, signal: AbortSignal): Promise<void> {
    const scene = this.#scene;
    const { log, workload } = scene;
    const endMs = performance.now() + minutes * 60_000;
    while (performance.now() < endMs && !signal.aborted) {
      const fault = this.plan.next();
      if (fault === undefined) return;
      const { name } = fault;
      log(`--- ${name}`);
      const startMs = performance.now();
      const obstacle = await this.plan.inject(fault);
      if (obstacle !== undefined) log(`not possible: ${obstacle}`);
      await heal(scene);
      await whole(scene, name);
      await workload.paused(() => checkProtection(scene));
      this.recoveriesMs.push(performance.now() - startMs);
      await sleep(this.#restMs);
    }
  }
}

async function faultsOf({ fleet, ...rest }: Scene<NodeFleet | HostFleet>): Promise<Fault[]> {
  if (fleet instanceof HostFleet)
    return [...hostFaults({ ...rest, fleet }), ...realDiskFaults({ ...rest, fleet })];
  const scene = { ...rest, fleet };
  return [
    ...(await processFaults(scene)),
    ...patroniFaults(scene),
    ...diskFaults(scene),
    ...networkFaults(scene),
    ...new Membership(scene).faults,
  ];
}
