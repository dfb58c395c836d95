import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '../../../sim/random.ts';
import type { TestNetwork } from '../../network/test_network.ts';
import type { Fleet } from '../fleet.ts';
import type { Wholeness } from '../wholeness.ts';
import type { Workload } from '../workload.ts';

/** Everything that faults need. */
export interface Scene<Kind extends Fleet = Fleet> {
  readonly fleet: Kind;
  readonly network: TestNetwork;
  readonly wholeness: Wholeness;
  readonly workload: Workload;
  readonly random: Random;
  readonly log: (line: string) => void;
  readonly onViolation: (what: string) => void;
}

/** Maximum milliseconds that the cluster may need to recover from a fault, even on a busy machine. */
export const wholeMs = 300_000;

/** Interval at which a long wait says what it waits for. */
const reportMs = 30_000;

/**
 * Repeats a check until it has no objection. An error of the check counts as an objection.
 * @param what should become true
 * @throws if that takes longer than `wholeMs`. This ends the campaign, because further faults would prove nothing.
 */
export async function eventually(
  { log }: Pick<Scene, 'log'>,
  what: string,
  check: () => Promise<string | undefined>,
): Promise<void> {
  const startMs = performance.now();
  for (let reports = 1; ;) {
    const objection = await check().catch(String);
    if (objection === undefined) return;
    const waitedMs = performance.now() - startMs;
    if (waitedMs > wholeMs) throw new Error(`not true after ${wholeMs / 1000} s: ${what}: ${objection}`);
    if (waitedMs > reports * reportMs) {
      log(`waiting until ${what}: ${objection}`);
      reports += 1;
    }
    await sleep(2000);
  }
}
