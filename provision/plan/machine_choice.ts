import { codeText, type CodeShape } from '../../backend/distributed/erasure/codec.ts';
import { counted } from '../../base/text/counted.ts';
import { checkDistinct, refusal } from './lists.ts';
import { parseLocalDisks } from './local_disks.ts';
import { parseShards } from './cluster_choice.ts';
import { defaultCode } from './protection.ts';
import type { LocalDisk } from './survey.ts';

/** Everything that is chosen for a store on the disks of one machine. */
export interface MachineChoice {
  /** Disks with a shard node. */
  readonly disks: readonly LocalDisk[];
  /** Disks with a database replica. They may have a shard node too. */
  readonly dbDisks: readonly LocalDisk[];
  readonly code: CodeShape;
  /** Whether the operator has chosen the code. */
  readonly keepsCode?: boolean;
}

const maxReplicas = 5;
/** Five replicas in one process cost small writes a third of their rate (`make bench-replicas`). */
export const defaultReplicas = 3;

/** Returns the code for a number of disks. From three disks on, it is that of as many hosts with one disk each. */
export function machineCode(disks: readonly Pick<LocalDisk, 'path'>[]): CodeShape {
  if (disks.length < 3) return { data: 1, parity: disks.length - 1 };
  return defaultCode({ hosts: disks.map(({ path }) => path), disks: [] });
}

/**
 * Parses the value of `-code`.
 * @throws UsageError also for a code that has too many shards, or that loses objects with one of several disks
 */
export function parseMachineCode(text: string, disks: readonly LocalDisk[]): CodeShape {
  const advice = `${codeText(machineCode(disks))} fits`;
  const code = parseShards(text, { nodes: disks.length, advice });
  if (code.parity === 0 && disks.length > 1)
    throw refusal(`-code: ${text} has no parity, so the loss of any disk would lose objects; ${advice}`);
  return code;
}

/**
 * Returns the disks for the database replicas: the first ones, as many as `-databases` says. Of two disks, each gets
 * one. That keeps the store running no better than a single replica, but the metadata survives either disk.
 * @throws UsageError
 */
export function defaultDbDisks(disks: readonly LocalDisk[], databases: string | undefined): LocalDisk[] {
  if (databases !== undefined && Number(databases) > disks.length)
    throw refusal(
      `-databases: ${databases} databases need ${databases} disks, but -disks has ${disks.length}`,
    );
  return disks.slice(0, Number(databases ?? defaultReplicas));
}

/**
 * Parses the value of `-db-disks`.
 * @throws UsageError
 */
export async function parseDbDisks(text: string, disks: readonly LocalDisk[]): Promise<LocalDisk[]> {
  // A disk that both lists name gets one spelling, because `s3d disk replace` finds its directories by their paths.
  const dbDisks = (await parseLocalDisks(text, '-db-disks')).map(
    (disk) => disks.find(({ realPath }) => realPath === disk.realPath) ?? disk,
  );
  if (dbDisks.length > maxReplicas)
    throw refusal(`-db-disks: at most ${maxReplicas} disks are allowed, got ${dbDisks.length}`);
  checkDistinct(
    allDisks({ disks, dbDisks }).map(({ realPath }) => realPath),
    '-db-disks',
  );
  return dbDisks;
}

export function allDisks({ disks, dbDisks }: Pick<MachineChoice, 'disks' | 'dbDisks'>): LocalDisk[] {
  return [...new Set([...disks, ...dbDisks])];
}

/** Numbers of disks that may fail, whichever they are. */
interface MachineTolerance {
  readonly disksForReads: number;
  readonly disksForWrites: number;
  /** Disks that may be lost without the loss of an object or of an acknowledged change of the metadata. */
  readonly disks: number;
  /** Disks that may be lost without the loss of an object, although the databases may have to be recovered. */
  readonly disksWithoutLoss: number;
}

export function machineTolerance({ disks, dbDisks, code }: MachineChoice): MachineTolerance {
  // In a trial, folders stand for disks, and a warning says so.
  const isTrial = new Set([...disks, ...dbDisks].map(({ device }) => device)).size === 1;
  /** Returns how many of the disks with most folders may fail, if `spare` folders may. */
  const mayFail = (folders: readonly LocalDisk[], spare: number): number => {
    const groups = Map.groupBy(folders, ({ device, path }) => (isTrial ? path : device)).values();
    let lost = 0;
    return Array.from(groups, ({ length }) => length)
      .sort((a, b) => b - a)
      .filter((count) => (lost += count) <= spare).length;
  };
  const disksWithoutLoss = mayFail(disks, code.parity);
  const disksForReads = Math.min(disksWithoutLoss, mayFail(dbDisks, Math.floor((dbDisks.length - 1) / 2)));
  return {
    disksForReads,
    // A write needs data + 1 nodes.
    disksForWrites: Math.min(disksForReads, mayFail(disks, disks.length - code.data - 1)),
    // An acknowledged change may be only on a majority of the replicas.
    disks: Math.min(disksWithoutLoss, mayFail(dbDisks, Math.floor(dbDisks.length / 2))),
    disksWithoutLoss,
  };
}

/** Returns sentences that say what happens when disks fail. */
export function failureLines(plan: MachineChoice): string[] {
  const { code, dbDisks } = plan;
  if (code.parity === 0)
    return ['Each object is on one disk only: if that disk is lost, all objects are lost.'];
  const { disksForReads, disksWithoutLoss } = machineTolerance(plan);
  const canMove = disksForReads > 0 && allDisks(plan).length > dbDisks.length;
  return [
    `Disks that may fail at once: ${disksForReads} without a stop, ${disksWithoutLoss} without a loss.`,
    ...stopLines(plan),
    ...(disksWithoutLoss > disksForReads
      ? ['After a stop, s3d recover brings back all but the last seconds.']
      : []),
    ...(canMove
      ? ["If a database's disk stays dead for a minute, another disk takes the database over."]
      : []),
  ];
}

function stopLines(plan: MachineChoice): string[] {
  const { disksForReads, disksForWrites, disks } = machineTolerance(plan);
  if (plan.dbDisks.length === 1)
    return [`The only database is on ${plan.dbDisks[0]?.path}: if that disk fails, the store stops.`];
  if (disks === 0 || (disksForReads === 0 && plan.dbDisks.length > 2))
    return ['Some of the folders are on the same disk: if that disk fails, the store stops.'];
  if (disksForReads === 0) {
    return [
      'If one of the two disks with a database fails, reads and writes stop. With three (-db-disks), reads go on.',
    ];
  }
  return [
    `Reads go on with any ${counted(disksForReads, 'disk')} lost, ` +
      (disksForWrites === 0
        ? 'but writes stop until it is replaced.'
        : `writes with any ${counted(disksForWrites, 'disk')}.`),
  ];
}
