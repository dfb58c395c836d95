/** What can happen to a pair of sites, and how a seed draws it. Any part of a script is a script too. */
import { Random } from '../../sim/random.ts';
import type { Fault } from '../script.ts';

export const sides = ['east', 'west'] as const;
export type Side = (typeof sides)[number];

/** The rights that policies give or deny. A bucket's policy gives `read` to everybody. The others are subresources. */
export const rights = {
  versioning: 's3:GetBucketVersioning',
  location: 's3:GetBucketLocation',
  read: 's3:GetObject',
} as const;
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
  /** Current versions under `prefixes` expire after a day. So do noncurrent versions, if it `tidies` them. */
  lifecycle: { bucket: string; prefixes: readonly string[]; tidies?: readonly ('noncurrent' | 'markers')[] };
  /** The default key is `k`. */
  put: { bucket: string; key?: string };
  delete: { bucket: string; key?: string };
  /** Deletes a version or marker by its ID. The index 0 is the newest, so that is an undelete. */
  'delete version': { bucket: string; key?: string; index: number };
  /** Deletes all identities and buckets. */
  clear: object;
  days: { count: number };
  /** Runs the lifecycle rules. */
  expire: object;
  exchange: object;
  replicate: object;
  status: object;
  /** Rounds at both sites, and then the status. */
  sync: object;
  partition: { unreachable: readonly Side[] };
  backup: object;
  /** The store can't tell that it starts on a snapshot. */
  restore: { isSnapshot?: boolean };
  /** Ends the halt after a restore. */
  resume: object;
  /** Starts a copy of the store, which runs its jobs after each of these, and is thrown away. */
  copy: {
    acts: readonly ('put' | 'delete' | 'failover' | 'unpair')[];
    isClone?: boolean;
    isResumed?: boolean;
  };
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

type Feature =
  | 'identities'
  | 'buckets'
  | 'objects'
  | 'jobs'
  | 'outages'
  | 'losses'
  | 'orders'
  | 'rules'
  | 'copies'
  | 'pairings';

function features(random: Random): Record<Feature, Draw[]> {
  const name = (...of: (keyof typeof names)[]): string => random.pick(names[random.pick(of)]);
  const some = (chance: number): Right[] =>
    (Object.keys(rights) as Right[]).filter(() => random.chance(chance));
  const says = (): Says => ({ allow: some(0.6), deny: some(0.2) });
  const bucket = (): string => random.pick(['one', 'one', 'two']);
  const object = (): { bucket: string; key: string } => ({
    bucket: random.pick(['one', 'one', 'one', 'one', 'two', 'fixed']),
    key: random.pick(['a', 'a', 'a', 'b', 'k']),
  });
  const lifecycle = (at: Side, bucket: string): Step => ({
    ...{ at, do: 'lifecycle', bucket },
    prefixes: ['a', 'b'].filter(() => random.chance(0.4)),
    tidies: (['noncurrent', 'markers'] as const).filter(() => random.chance(0.5)),
  });
  const maybe = (chance: number, ...steps: Step[]): Step[] => steps.filter(() => random.chance(chance));
  const newRights = (at: Side): Step[][] => {
    const [of, allow] = [name('g', 'p'), ['read'] as const];
    const joining: Step[] = [
      { at, do: 'create', name: of, says: { allow, deny: some(0.3) } },
      { at, do: 'hold', name: 'u1', of, holds: true },
    ];
    const key = (name: string, change: 'add' | 'new secret'): Step => ({
      at,
      do: 'key',
      name,
      index: 0,
      change,
    });
    return [
      joining,
      [{ at, do: 'hold', name: 'u1', of, holds: false }],
      [{ at, do: 'say', name: of, says: says() }],
      [key('u1', random.pick(['add', 'new secret'] as const))],
      [{ at, do: 'create', name: 'u2', says: { allow } }, key('u2', 'add')],
    ];
  };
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
      [2, (at) => lifecycle(at, bucket())],
      [5, (at) => ({ at, do: 'put', ...object() })],
      [1, (at) => ({ at, do: 'delete', ...object() })],
      [4, (at) => ({ at, do: 'replicate' })],
      [
        1,
        (at) => {
          const [name, other] = [random.pick(['one', 'two', 'two']), opposite(at)];
          return [
            ...sides.map((side): Step => ({ at: side, do: 'make bucket', bucket: name, account: '1' })),
            ...maybe(0.7, { at, do: 'bucket policy', bucket: name, says: says() }, lifecycle(at, name), {
              at: other,
              do: 'put',
              bucket: name,
              key: 'a',
            }),
          ];
        },
      ],
    ],
    objects: [
      [8, (at) => ({ at, do: 'put', ...object() })],
      [3, (at) => ({ at, do: 'delete', ...object() })],
      [4, (at) => ({ at, do: 'delete version', ...object(), index: random.pick([0, 0, 0, 1, 2]) })],
      [
        2,
        (at) => {
          const target = object();
          return [
            { at, do: random.pick(['put', 'delete'] as const), ...target },
            { at, do: random.pick(['replicate', 'sync'] as const) },
            { at: random.chance(0.7) ? at : opposite(at), do: 'delete version', ...target, index: 0 },
          ];
        },
      ],
      [
        2,
        (at) => ({
          at,
          do: 'bucket policy',
          bucket: 'one',
          says: { [random.pick(['allow', 'allow', 'deny'])]: ['read'] },
        }),
      ],
      [1, (at) => ({ at, do: 'say', name: 'u1', says: { [random.pick(['allow', 'deny'])]: ['read'] } })],
      [
        2,
        (at) => [
          { at, do: random.pick(['put', 'delete'] as const), ...object() },
          ...random.pick(newRights(at)),
          ...maybe(0.8, { at, do: 'exchange' }, { at: opposite(at), do: 'exchange' }),
        ],
      ],
      [7, (at) => ({ at, do: 'replicate' })],
    ],
    rules: [
      [2, (at) => lifecycle(at, bucket())],
      [3, (at) => ({ at, do: 'expire' })],
      [
        3,
        (at) => [
          { at, do: 'days', count: random.between(1, 3) },
          ...maybe(0.6, { at, do: 'expire' }, { at: opposite(at), do: 'expire' }),
        ],
      ],
    ],
    copies: [
      [
        2,
        (at) => ({
          ...{ at, do: 'copy' },
          acts: (['put', 'delete', 'failover', 'unpair'] as const).filter(() => random.chance(0.5)),
          ...random.pick([{ isResumed: true }, { isClone: true }, {}, {}]),
        }),
      ],
    ],
    pairings: [
      [
        2,
        (at) => {
          const changed = random.pick(sides);
          const changes: Step[] = [
            { at: changed, do: 'remove', name: name('u', 'u', 'g', 'p') },
            { at: changed, do: 'key', name: 'u1', index: 0, change: random.pick(keyChanges) },
            { at: changed, do: 'delete bucket', bucket: bucket() },
            { at: changed, do: 'delete version', ...object(), index: 0 },
            { at: changed, do: 'put', ...object() },
          ];
          return [
            ...maybe(0.7, { at, do: 'sync' }),
            ...maybe(0.2, { at, do: 'partition', unreachable: sides }),
            { at, do: 'unpair', force: random.chance(0.6) },
            { at, do: 'partition', unreachable: [] },
            ...sides.map((side): Step => ({ at: side, do: 'exchange' })),
            ...(random.chance(0.3) ? [{ at: changed, do: 'clear' } as const] : maybe(0.3, ...changes)),
            { at: random.pick(sides), do: 'pair' },
          ];
        },
      ],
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
        (at) => [{ at, do: 'backup' }, ...maybe(0.7, { at, do: random.pick(['sync', 'status'] as const) })],
      ],
      [2, (at) => [{ at, do: 'restore' }, ...maybe(0.5, { at, do: 'resume' })]],
      [1, (at) => ({ at, do: 'resume' })],
      [1, (at) => ({ at, do: 'restore', isSnapshot: true })],
      [
        2,
        (at) => {
          const writer = random.pick(sides);
          return [
            ...maybe(0.7, { at, do: 'sync' }),
            { at, do: 'backup' },
            random.pick<Step>([
              { at: writer, do: random.pick(['put', 'delete'] as const), ...object() },
              { at: writer, do: 'delete version', ...object(), index: 0 },
            ]),
            { at: writer, do: 'replicate' },
            { at, do: 'restore', isSnapshot: true },
          ];
        },
      ],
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
  const { identities, buckets, objects, jobs, rules, ...others } = features(random);
  const clients = random.pick([
    identities,
    buckets,
    objects,
    objects,
    [...buckets, ...objects],
    [...identities, ...buckets, ...objects],
  ]);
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
      steps.push({ at: 'east', do: 'create', name, says: { allow: ['versioning', 'read'] } });
    steps.push({ at: 'east', do: 'key', name: 'u1', index: 0, change: 'add' });
    for (const held of ['g1', 'p1'].filter(() => random.chance(0.5)))
      steps.push({ at: 'east', do: 'hold', name: 'u1', of: held, holds: true });
  }
  if (clients === objects || (clients !== identities && random.chance(0.7))) {
    steps.push({ at: 'east', do: 'make bucket', bucket: 'one', account: '1' });
    if (random.chance(0.4))
      steps.push({ at: 'east', do: 'bucket policy', bucket: 'one', says: { allow: ['read'] } });
  }
  const hasRules = clients !== identities && random.chance(0.5);
  if (hasRules) add(rules.slice(0, 1), { count: 1, at: 'east' });
  add(clients, { count: random.below(10), at: 'east' });
  add(clients, { count: random.below(2), at: 'west' });
  steps.push({ at: 'east', do: 'pair' }, { at: 'east', do: 'sync' });
  const chosen = [...Object.values(others).filter(() => random.chance(0.3)), hasRules ? rules : []];
  add([...clients, ...jobs, ...chosen.flat()], { count: random.between(15, 40) });
  return { setup: { seed, sites: 'paired', deletions: random.chance(0.5) }, steps };
}
