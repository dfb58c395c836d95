/** What can happen to two stores, and how a seed draws it. Any part of a script is a script too, so it can shrink. */
import type { StandInKind } from '../../s3/testing/stand_in/stand_in.ts';
import { Random } from '../sim/random.ts';

type Side = 'east' | 'west';
export type Versioning = 'Never' | 'Enabled' | 'Suspended';

export type JobName = 'replication' | 'comparison' | 'migration' | 'lifecycle' | 'gc' | 'tiers' | 'keys';

/** Keys that MinIO or SeaweedFS can't keep side by side. Clients write them only to an s3d. */
export const oddKeys = ['a', 'a/b', 'x', '/x'];
export const plainKeys = ['k', 'm', 's*r'];

export interface Setup {
  readonly seed: number;
  /** East is always an s3d. */
  readonly west: 's3d' | StandInKind;
  /** The store that holds the tiers of both. */
  readonly cold: StandInKind;
  readonly versioning: Versioning;
  readonly hasLock: boolean;
  /** Whether retentions have the mode GOVERNANCE, which clients then bypass when they delete. */
  readonly governs?: boolean;
  /** Whether each replication rule comes with reads from the other site, and with scheduled comparisons. */
  readonly isPaired?: boolean;
  readonly keepForBackupBytes: number;
  /** Time between two steps. Some stores list whole seconds. */
  readonly stepMs: number;
}

/** A lifecycle rule for the whole bucket. */
export interface Rule {
  readonly expireDays?: number;
  readonly noncurrentDays?: number;
  readonly removesMarkers?: boolean;
  readonly movesTo?: 'COLD' | 'STANDARD_IA';
}

/** It strikes after so many writes and calls of a job. */
export interface Fault {
  readonly kind: 'crash' | 'lost request' | 'lost answer';
  readonly after: number;
}

interface Arguments {
  put: { key: string; isEncrypted?: boolean; inParts?: boolean };
  delete: { key: string };
  'delete version': { key: string; index: number };
  'empty bucket': object;
  lock: { key: string; index: number; lock: 'hold' | 'release' | 'retain' };
  read: object;
  versioning: { status: 'Enabled' | 'Suspended' };
  quota: { isFull: boolean };
  lifecycle: { rule: Rule };
  wait: { hours: number };
  job: { name: JobName; fault?: Fault };
  outage: { of: Side | 'cold' | 'none' };
  space: { left: 'plenty' | 'little' | 'none' };
  restart: object;
  'new key': object;
  backup: object;
  restore: object;
  'add rule': { existing: boolean; deletes?: boolean };
  pair: { deletes: boolean };
  'read through': object;
  'remove rule': object;
  retry: object;
  compare: { mend: boolean };
  'replace west': { by: 'remote add' | 'remote set' };
  'rename west': object;
  'migrate start': { continues?: boolean };
  'migrate verify': object;
  'migrate finish': object;
  'migrate cancel': object;
  'tier recall': { isOn: boolean };
  'tier take-over': object;
  'tier check': { isEmptied: boolean };
  'move tier': { to: StandInKind };
  drill: { from: 'backup' | 'disks' };
}

export type Verb = keyof Arguments;
export type Step<V extends Verb = Verb> = {
  [One in V]: Readonly<{ at: Side; do: One } & Arguments[One]>;
}[V];

/** After these steps, paired sites may really differ. */
export const upsets: readonly Verb[] = [
  'restore',
  'add rule',
  'remove rule',
  'replace west',
  'migrate start',
];

export interface Script {
  readonly setup: Setup;
  readonly steps: readonly Step[];
}

interface Dice {
  readonly random: Random;
  readonly at: Side;
  readonly key: string;
}

type Draw = (dice: Dice) => Step | Step[];

const standIns = ['minio', 'seaweedfs', 'garage'] as const;
export const sides = ['east', 'west'] as const;

const put: Draw = ({ random, at, key }) => ({
  ...{ at, do: 'put', key },
  ...(random.chance(0.1) && { isEncrypted: true }),
  ...(random.chance(0.1) && { inParts: true }),
});
const deleteVersion: Draw = ({ random, key }) => ({
  at: random.pick(sides),
  do: 'delete version',
  key,
  index: random.pick([0, 1, 1, 2]),
});
const quota: Draw = ({ random, at }) => ({ at: opposite(at), do: 'quota', isFull: random.chance(0.7) });
const backup: Draw = ({ at }) => ({ at, do: 'backup' });
const job = (at: Side, name: JobName): Step<'job'> => ({ at, do: 'job', name });
const night: Draw = ({ random }) => [
  { at: 'east', do: 'wait', hours: random.pick([2, 49, 49]) },
  ...sides.flatMap((at) => [job(at, 'lifecycle'), job(at, 'gc'), job(at, 'tiers')]),
];
const addRule: Draw = ({ random, at }) => [
  ...sides.map((side): Step => ({ at: side, do: 'versioning', status: 'Enabled' })),
  { at, do: 'add rule', existing: random.chance(0.7), deletes: random.chance(0.2) },
];
const deleteBothWays: Draw = () => [
  ...sides.map((at): Step => ({ at, do: 'versioning', status: 'Enabled' })),
  ...sides.map((at): Step => ({ at, do: 'add rule', existing: true, deletes: true })),
];
const lock: Draw = ({ random, at, key }) => ({
  ...{ at, do: 'lock', key, index: random.below(2) },
  lock: random.pick(['hold', 'release', 'retain'] as const),
});
const expiry = (random: Random): Rule => ({
  ...(random.chance(0.6) && { expireDays: random.pick([1, 1, 3]) }),
  ...(random.chance(0.6) && { noncurrentDays: random.pick([1, 1, 3]) }),
  ...(random.chance(0.6) && { removesMarkers: true }),
});
const expire: Draw = ({ random, at }) => {
  const rule = expiry(random);
  return (random.chance(0.7) ? sides : [at]).map((side) => ({ at: side, do: 'lifecycle', rule }));
};
const move: Draw = ({ random, at }) => ({
  ...{ at, do: 'lifecycle' },
  rule: { ...(random.chance(0.4) && expiry(random)), movesTo: random.chance(0.8) ? 'COLD' : 'STANDARD_IA' },
});
const endMigration: Step[] = [
  { at: 'east', do: 'migrate verify' },
  { at: 'east', do: 'migrate finish' },
  job('east', 'migration'),
];
const migrate: Draw = ({ random }) => [
  { at: 'east', do: 'migrate start', ...(random.chance(0.3) && { continues: true }) },
  ...(random.chance(0.5) ? endMigration : []),
];

const clients: readonly (readonly [weight: number, Draw])[] = [
  [12, put],
  [4, ({ at, key }) => ({ at, do: 'delete', key })],
  [1, ({ at }) => ({ at, do: 'read' })],
];

/** A script has only some of the features, so that their steps meet often. `first` usually opens it. */
const features: Record<string, { chance: number; first?: Draw; draws: typeof clients }> = {
  migration: {
    chance: 0.35,
    first: migrate,
    draws: [
      [2, migrate],
      [2, () => job('east', 'migration')],
      [2, () => endMigration],
      [1, ({ random }) => ({ at: 'east', do: random.pick(['migrate cancel', 'migrate verify'] as const) })],
      [1, () => ({ at: 'east', do: 'empty bucket' })],
    ],
  },
  replication: {
    chance: 0.75,
    first: addRule,
    draws: [
      [9, ({ at }) => job(at, 'replication')],
      [2, addRule],
      [1, ({ random, at }) => ({ at, do: random.pick(['remove rule', 'retry'] as const) })],
      [2, ({ random, at }) => ({ at, do: 'compare', mend: random.chance(0.6) })],
    ],
  },
  expiry: {
    chance: 0.5,
    first: expire,
    draws: [
      [1, expire],
      [5, night],
    ],
  },
  tiers: {
    chance: 0.35,
    first: move,
    draws: [
      [1, move],
      [5, night],
      [2, ({ random, at }) => [{ at, do: 'tier recall', isOn: random.chance(0.6) }, job(at, 'tiers')]],
      [1, ({ at }) => ({ at, do: 'tier take-over' })],
      [1, ({ random, at }) => ({ at, do: 'tier check', isEmptied: random.chance(0.5) })],
      [1, ({ random, at }) => ({ at, do: 'move tier', to: random.pick(standIns) })],
      [1, ({ random, at }) => ({ at, do: 'drill', from: random.pick(['backup', 'disks'] as const) })],
    ],
  },
  backups: {
    chance: 0.45,
    first: backup,
    draws: [
      [3, backup],
      [1, ({ at }) => ({ at, do: 'restore' })],
      [
        2,
        ({ at }) => [
          { at, do: 'restore' },
          ...sides.map((side): Step => ({ at: side, do: 'compare', mend: true })),
        ],
      ],
    ],
  },
  versions: {
    chance: 0.45,
    first: deleteVersion,
    draws: [
      [4, deleteVersion],
      [
        1,
        ({ random, at }) => ({
          at,
          do: 'versioning',
          status: random.pick(['Enabled', 'Suspended'] as const),
        }),
      ],
    ],
  },
  deletions: {
    chance: 0.3,
    first: deleteBothWays,
    draws: [
      [1, deleteBothWays],
      [4, deleteVersion],
      [3, ({ random, at, key }) => ({ at, do: 'delete version', key, index: random.below(2) })],
      [8, ({ random }) => job(random.pick(sides), 'replication')],
      [3, (dice) => lock({ ...dice, at: dice.random.pick(sides) })],
      [1, ({ random }) => ({ at: random.pick(sides), do: 'compare', mend: true })],
      [1, ({ random }) => ({ at: random.pick(sides), do: 'restart' })],
      [2, ({ random, at }) => ({ at, do: 'outage', of: random.pick([...sides, 'none', 'none'] as const) })],
    ],
  },
  'other site': {
    chance: 0.3,
    draws: [
      [5, ({ random }) => ({ at: random.pick(sides), do: 'read through' })],
      [5, ({ random }) => job(random.pick(sides), 'comparison')],
      [5, ({ random }) => job(random.pick(sides), 'replication')],
      [2, deleteVersion],
    ],
  },
  locks: { chance: 0.2, draws: [[4, lock]] },
  quotas: {
    chance: 0.3,
    first: quota,
    draws: [[3, quota]],
  },
  space: {
    chance: 0.2,
    draws: [
      [
        2,
        ({ random, at }) => ({ at, do: 'space', left: random.pick(['plenty', 'little', 'none'] as const) }),
      ],
    ],
  },
  keys: { chance: 0.2, draws: [[2, ({ at }) => [{ at, do: 'new key' }, job(at, 'keys')]]] },
  outages: {
    chance: 0.3,
    draws: [
      [
        3,
        ({ random, at }) => ({
          at,
          do: 'outage',
          of: random.pick([...sides, 'cold', 'none', 'none'] as const),
        }),
      ],
    ],
  },
  addresses: {
    chance: 0.2,
    draws: [
      [
        1,
        ({ random }) => ({
          at: 'east',
          do: 'replace west',
          by: random.pick(['remote add', 'remote set'] as const),
        }),
      ],
      [1, () => ({ at: 'east', do: 'rename west' })],
    ],
  },
};

function opposite(side: Side): Side {
  return side === 'east' ? 'west' : 'east';
}

export function drawScript(seed: number): Script {
  const random = new Random(seed);
  const chosen = new Map(Object.entries(features).filter(([, { chance }]) => random.chance(chance)));
  const hasLock = chosen.has('locks') || (chosen.has('deletions') && random.chance(0.5));
  const setup: Setup = {
    seed,
    west:
      chosen.has('deletions') || chosen.has('other site')
        ? 's3d'
        : random.pick(['s3d', 's3d', 's3d', 's3d', 's3d', 'minio', 'seaweedfs', ...standIns] as const),
    cold: random.pick(standIns),
    versioning: hasLock || random.chance(0.6) ? 'Enabled' : 'Never',
    hasLock,
    isPaired: chosen.has('other site'),
    governs: random.chance(0.5),
    keepForBackupBytes: random.pick([300, 1_000_000]),
    stepMs: random.pick([20, 1500, 60_000]),
  };
  const keys = random.pick([['k'], ['k'], ['k', 'm'], plainKeys, ['k', ...oddKeys]]);
  const [westShare, faultShare] = [random.pick([0, 0.2, 0.5]), random.pick([0, 0.1, 0.4])];
  const steps: Step[] = [];
  const add = (draw: Draw, at: Side): void => {
    for (const step of [draw({ random, at, key: random.pick(keys) })].flat()) {
      const kind = random.pick(['crash', 'lost request', 'lost answer'] as const);
      const isHit = step.do === 'job' && random.chance(faultShare);
      steps.push(isHit ? { ...step, fault: { kind, after: random.around(7) } } : step);
    }
  };
  const weighted = (draws: typeof clients): Draw[] =>
    draws.flatMap(([weight, draw]) => Array<Draw>(weight).fill(draw));

  if (chosen.has('other site')) steps.push({ at: 'east', do: 'pair', deletes: random.chance(0.5) });
  const past = weighted([...clients, [3, ({ at }) => ({ at, do: 'versioning', status: 'Enabled' })]]);
  for (let left = random.below(7); left > 0; left--)
    add(random.pick(past), chosen.has('migration') ? 'west' : 'east');
  for (const { first } of chosen.values()) if (first !== undefined && random.chance(0.7)) add(first, 'east');
  const draws = weighted([...clients, ...chosen.values().flatMap((feature) => feature.draws)]);
  for (let left = random.between(15, 35); left > 0; left--)
    add(random.pick(draws), random.chance(westShare) ? 'west' : 'east');
  // Half of the pairs stay calm, so that any difference that they find is a false alarm.
  const staysCalm = chosen.has('other site') && random.chance(0.5);
  return { setup, steps: steps.filter((step) => !staysCalm || !upsets.includes(step.do)) };
}
