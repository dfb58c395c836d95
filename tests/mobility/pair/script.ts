/** What can happen to a pair of sites, and how a seed draws it. Any part of a script is a script too. */
import { Random } from '../../sim/random.ts';
import type { Fault } from '../script.ts';

export const sides = ['east', 'west'] as const;
export type Side = (typeof sides)[number];

/** The rights that policies give or deny, by the subresource that needs them. */
export const rights = { versioning: 's3:GetBucketVersioning', location: 's3:GetBucketLocation' } as const;
export type Right = keyof typeof rights;

/** The content of a policy. An empty one is removed, where that is possible. */
export interface Says {
  readonly allow?: readonly Right[];
  readonly deny?: readonly Right[];
}

/** The first letter of a name tells its kind. */
export const kinds = { u: 'user', g: 'group', r: 'role', p: 'policy' } as const;
const names = { u: ['u1', 'u1', 'u2'], g: ['g1', 'g1', 'g2'], r: ['r1'], p: ['p1', 'p1', 'p2'] };

interface Arguments {
  create: { name: string; says: Says };
  /** Takes a group or policy from its holders first. */
  remove: { name: string };
  rename: { name: string; to: string };
  /** Sets the inline policy, or the version of a managed one. */
  say: { name: string; says: Says };
  /** Gives a group or a policy, or takes it away. */
  hold: { name: string; of: string; holds: boolean };
  disable: { name: string; disabled: boolean };
  key: { name: string; index: number; change: 'add' | 'disable' | 'enable' | 'remove' | 'new secret' };
  'make bucket': { bucket: string; account: '1' | '2' };
  /** Deletes its versions first. */
  'delete bucket': { bucket: string };
  'bucket policy': { bucket: string; says: Says };
  lifecycle: { bucket: string; prefixes: readonly string[] };
  put: { bucket: string };
  delete: { bucket: string };
  exchange: object;
  replicate: object;
  status: object;
  /** Rounds at both sites, and then the status. */
  sync: object;
  partition: { unreachable: readonly Side[] };
  backup: object;
  restore: object;
  /** Replaces the site by a new store with the same config. */
  destroy: object;
  pair: object;
  unpair: { force: boolean };
  failover: { force: boolean };
  failback: { force: boolean };
}

export type Step<Do extends keyof Arguments = keyof Arguments> = {
  [Each in Do]: Readonly<Arguments[Each]> & {
    readonly at: Side;
    readonly do: Each;
    /** It strikes the machine of this site, or with `strikesOther` that of the other one. */
    readonly fault?: Fault & { readonly strikesOther?: boolean };
  };
}[Do];

export interface Script {
  readonly setup: { readonly seed: number; readonly sites: 'paired'; readonly deletions: boolean };
  readonly steps: readonly Step[];
}

export function opposite(side: Side): Side {
  return side === 'east' ? 'west' : 'east';
}

type Draw = readonly [weight: number, draw: (at: Side) => Step | Step[]];

function features(
  random: Random,
): Record<'identities' | 'buckets' | 'jobs' | 'outages' | 'losses' | 'orders', Draw[]> {
  const name = (...of: (keyof typeof names)[]): string => random.pick(names[random.pick(of)]);
  const some = (chance: number): Right[] =>
    (Object.keys(rights) as Right[]).filter(() => random.chance(chance));
  const says = (): Says => ({ allow: some(0.6), deny: some(0.2) });
  const bucket = (): string => random.pick(['one', 'one', 'two']);
  const force = (): boolean => random.chance(0.4);
  const keyChanges = ['add', 'add', 'disable', 'enable', 'remove', 'new secret'] as const;
  return {
    identities: [
      [5, (at) => ({ at, do: 'create', name: name('u', 'g', 'p', 'p', 'r'), says: says() })],
      [2, (at) => ({ at, do: 'remove', name: name('u', 'g', 'p', 'r') })],
      [
        2,
        (at) => {
          const of = name('g', 'p');
          return [
            { at, do: 'remove', name: of },
            { at, do: 'create', name: of, says: says() },
            { at, do: 'hold', name: 'u1', of, holds: true },
          ];
        },
      ],
      [1, (at) => ({ at, do: 'rename', name: name('u'), to: name('u') })],
      [1, (at) => ({ at, do: 'rename', name: name('g'), to: name('g') })],
      [5, (at) => ({ at, do: 'say', name: name('u', 'u', 'g', 'p', 'r'), says: says() })],
      [3, (at) => ({ at, do: 'hold', name: name('u'), of: name('g'), holds: random.chance(0.6) })],
      [
        4,
        (at) => ({
          at,
          do: 'hold',
          name: name('u', 'u', 'g', 'r'),
          of: name('p'),
          holds: random.chance(0.6),
        }),
      ],
      [1, (at) => ({ at, do: 'disable', name: name('u'), disabled: random.chance(0.5) })],
      [
        6,
        (at) => ({ at, do: 'key', name: name('u'), index: random.below(2), change: random.pick(keyChanges) }),
      ],
    ],
    buckets: [
      [
        4,
        (at) => ({ at, do: 'make bucket', bucket: bucket(), account: random.pick(['1', '1', '2'] as const) }),
      ],
      [2, (at) => ({ at, do: 'delete bucket', bucket: bucket() })],
      [3, (at) => ({ at, do: 'bucket policy', bucket: bucket(), says: says() })],
      [
        2,
        (at) => ({
          at,
          do: 'lifecycle',
          bucket: bucket(),
          prefixes: ['a', 'b'].filter(() => random.chance(0.5)),
        }),
      ],
      [7, (at) => ({ at, do: 'put', bucket: random.chance(0.3) ? 'fixed' : bucket() })],
      [1, (at) => ({ at, do: 'delete', bucket: bucket() })],
      [5, (at) => ({ at, do: 'replicate' })],
    ],
    jobs: [
      [12, (at) => ({ at, do: 'exchange' })],
      [2, (at) => ({ at, do: 'status' })],
      [2, (at) => ({ at, do: 'sync' })],
    ],
    outages: [[4, (at) => ({ at, do: 'partition', unreachable: sides.filter(() => random.chance(0.4)) })]],
    losses: [
      [
        3,
        (at) => [
          { at, do: 'backup' },
          { at, do: random.pick(['sync', 'status'] as const) },
        ],
      ],
      [2, (at) => ({ at, do: 'restore' })],
      [
        1,
        (at) => [
          { at, do: 'destroy' },
          { at: random.chance(0.7) ? opposite(at) : at, do: 'pair' },
        ],
      ],
    ],
    orders: [
      [3, (at) => ({ at, do: 'failover', force: force() })],
      [2, (at) => ({ at, do: 'failback', force: force() })],
      [1, (at) => ({ at, do: 'unpair', force: force() })],
      [2, (at) => ({ at, do: 'pair' })],
    ],
  };
}

export function drawScript(seed: number): Script {
  const random = new Random(seed);
  const { identities, buckets, jobs, ...others } = features(random);
  const clients = random.pick([identities, buckets, [...identities, ...buckets]]);
  const faultShare = random.pick([0, 0.1, 0.4]);
  const steps: Step[] = [];
  const add = (draws: readonly Draw[], { count, at }: { count: number; at?: Side }): void => {
    const weighted = draws.flatMap(([weight, draw]) => Array<Draw[1]>(weight).fill(draw));
    for (let left = count; left > 0; left--) {
      for (const step of [random.pick(weighted)(at ?? random.pick(sides))].flat()) {
        const isHit =
          ['exchange', 'replicate', 'pair', 'unpair'].includes(step.do) && random.chance(faultShare);
        const kind = random.pick(['crash', 'lost request', 'lost answer'] as const);
        const fault = { kind, after: random.below(10), strikesOther: random.chance(0.2) };
        steps.push(isHit ? { ...step, fault } : step);
      }
    }
  };
  if (clients !== buckets) {
    for (const name of ['u1', 'g1', 'p1'].filter(() => random.chance(0.8)))
      steps.push({ at: 'east', do: 'create', name, says: { allow: ['versioning'] } });
    steps.push({ at: 'east', do: 'key', name: 'u1', index: 0, change: 'add' });
    for (const held of ['g1', 'p1'].filter(() => random.chance(0.5)))
      steps.push({ at: 'east', do: 'hold', name: 'u1', of: held, holds: true });
  }
  if (clients !== identities && random.chance(0.7))
    steps.push({ at: 'east', do: 'make bucket', bucket: 'one', account: '1' });
  add(clients, { count: random.below(10), at: 'east' });
  add(clients, { count: random.below(2), at: 'west' });
  steps.push({ at: 'east', do: 'pair' }, { at: 'east', do: 'sync' });
  const chosen = Object.values(others).filter(() => random.chance(0.4));
  add([...clients, ...jobs, ...chosen.flat()], { count: random.between(15, 40) });
  return { setup: { seed, sites: 'paired', deletions: random.chance(0.5) }, steps };
}
