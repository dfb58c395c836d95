import type { DisksMayFail, Finding, Protection } from '../../../admin/cluster/api.ts';
import { keyPattern } from './client.ts';
import type { Machine } from './machine.ts';

/** Numbers of disks that may fail, by the word of `health`. */
export interface Claim {
  readonly withoutStop: number;
  readonly withoutLoss: number;
  /** Number of whole hosts. */
  readonly hosts: number;
}

export interface Report {
  readonly passes: boolean;
  /** Whether it names a fault, rather than something that it doesn't know yet. */
  readonly warns: boolean;
  /** Whether any finding names an object of the client, or leads to the report of a move that does. */
  readonly namesObject: boolean;
  readonly claim: Claim;
  /** The findings but for notes, each with its remedy. */
  readonly messages: readonly string[];
}

interface Printed {
  readonly summary?: string;
  readonly findings?: readonly Finding[];
  readonly protection?: Protection;
  readonly disks_may_fail?: DisksMayFail;
}

/** Runs `s3d admin health` on the machine. Returns undefined if no server answers it. */
export async function askHealth(machine: Machine): Promise<Report | undefined> {
  const { code, stdout } = await machine.run(['admin', 'health', '-json']);
  const { summary, findings = [], protection, disks_may_fail: disks } = JSON.parse(stdout || '{}') as Printed;
  if (summary === undefined) return undefined;
  const faults = findings.filter(({ severity }) => severity !== 'note');
  return {
    passes: code === 0,
    namesObject: findings.some(
      ({ problem }) => keyPattern.test(problem) || /can't be read .*migrate report/.test(problem),
    ),
    warns: faults.some(({ unknown }) => unknown !== true),
    claim: {
      withoutStop: disks?.without_stop ?? 0,
      withoutLoss: disks?.without_loss ?? 0,
      hosts: Math.max(protection?.may_fail.hosts ?? 0, 0),
    },
    messages: faults.map(({ problem, remedy }) => (remedy === undefined ? problem : `${problem}; ${remedy}`)),
  };
}
