import { inspect, isDeepStrictEqual } from 'node:util';
import { ControlRefusedError } from '../../../control/refused_error.ts';
import type { SitePair } from '../../../admin/sites/api.ts';
import { pairWarnings, readPairStatus } from '../../../control/sites/status.ts';
import { pairRow } from '../../../backend/engine/buckets/paired_buckets.ts';
import { CommitUnknownError } from '../../../backend/engine/commit.ts';
import { RemoteError } from '../../../backend/remotes/remote.ts';
import type { NewKey } from '../../../iam/store/key_pair.ts';
import type { Rows } from '../machine.ts';
import { Violation } from '../model.ts';
import { injected, World } from '../world.ts';
import { changeBucket, changeIdentity, type BucketStep, type IdentityStep } from './clients.ts';
import { PairModel } from './model.ts';
import { opposite, rights, sides, type Right, type Script, type Side, type Step } from './script.ts';
import { adminOf, PairedSite } from './site.ts';
import { idsIn, isAllowed, look } from './view.ts';

const maxRounds = 10;
const { signal } = new AbortController();

/** Plays a script, and returns the first promise that it breaks. `trace` gets each step with the sites after it. */
export async function play(script: Script, trace?: (line: string) => void): Promise<Violation | undefined> {
  const world = new World(script.setup);
  await using east = await PairedSite.open(world);
  await using west = await PairedSite.open(world);
  const model = new PairModel({ east: await look(east), west: await look(west) });
  const game = new Game({ world, sites: { east, west }, model, trace });
  try {
    for (const step of script.steps) await game.take(step);
    await game.settle();
    return undefined;
  } catch (error) {
    if (error instanceof Violation) return error;
    return new Violation(`no error without a fault (${String(error).slice(0, 40)})`, inspect(error));
  }
}

interface Parts {
  readonly world: World<Script['setup']>;
  readonly sites: Readonly<Record<Side, PairedSite>>;
  readonly model: PairModel;
  readonly trace: ((line: string) => void) | undefined;
}

class Game {
  readonly #parts: Parts;
  readonly #keys: NewKey[] = [];
  /** A backup is outlived once the other site has heard of a later state. It then notices a restore. */
  readonly #backups = new Map<Side, { readonly rows: Rows; isOutlived: boolean }>();
  #lastRefusal = '';
  /** Versions that existed when an operator's order was given, by its ID. */
  readonly #beforeOrder = new Map<string, ReadonlySet<string>>();
  /** Whether a site was restored unnoticed, and the operator has yet to mend its buckets. */
  #needsMending = false;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  async take(step: Step): Promise<void> {
    const { world, sites, model, trace } = this.#parts;
    const { at } = step;
    const site = sites[at];
    trace?.(JSON.stringify(step));
    world.nowMs += 1500;
    if ('name' in step) await this.#changeIdentity(step);
    else if ('bucket' in step) await this.#changeBucket(step);
    else if (step.do === 'status') await this.#status(at);
    else if (step.do === 'sync') await this.#sync(at);
    else if (step.do === 'partition')
      for (const side of sides) sites[side].isReachable = !step.unreachable.includes(side);
    else if (step.do === 'backup') {
      this.#backups.set(at, { rows: new Map(site.machine.state.rows), isOutlived: false });
      world.nowMs += 10_000;
    } else if (step.do === 'destroy' || step.do === 'restore') {
      if (step.do === 'destroy') this.#backups.delete(at);
      const backup = this.#backups.get(at);
      if (step.do === 'restore' && backup === undefined) return;
      await (backup === undefined ? site.replace() : site.restart(backup.rows));
      model.lose(at, await look(site));
      this.#needsMending ||= backup?.isOutlived === false;
      for (const each of this.#backups.values()) each.isOutlived = false;
      await this.#work({ at, do: 'exchange' });
    } else await this.#work(step);
    if (trace !== undefined) this.#show(trace);
  }

  #show(trace: (line: string) => void): void {
    for (const side of sides) {
      const { permits, names, versions } = this.#parts.model.views[side];
      const text = [...permits, ...versions].filter((one) => !one.includes('spares')).join(', ');
      trace(
        `    ${side}: ${text.replaceAll(/<(.+?)>/g, (_, id: string) => `${names.get(id)}#${id.slice(-2)}`)}`,
      );
    }
  }

  /** Ends all faults, and does what the manual asks for. The sites must then become equal, or show a problem. */
  async settle(): Promise<void> {
    const { world, sites, model } = this.#parts;
    await this.take({ at: 'east', do: 'partition', unreachable: [] });
    for (const at of sides) await this.take({ at, do: 'exchange' });
    for (const at of sides) if ((await this.#status(at))?.error !== null) await this.#pairAgain(at);
    if ((await this.#status('east'))?.error !== null) {
      if (this.#lastRefusal.includes('with different settings')) return;
      throw new Violation('the sites can be paired again', this.#lastRefusal);
    }
    await this.take({ at: 'east', do: 'failback', force: false });
    let last: unknown;
    for (let round = 0; ; round++) {
      world.nowMs += 20 * 60_000;
      if (round === 1 && this.#needsMending) await this.#mend();
      await this.take({ at: 'east', do: 'sync' });
      const status = await this.#status('east');
      const roots = await Promise.all(
        sides.flatMap((at) => Object.values(sites[at].sites.own.shared).map((one) => one.summary())),
      );
      const isStill = isDeepStrictEqual(last, [roots, model.views]);
      last = structuredClone([roots, model.views]);
      const hasProblem = [status?.here, status?.there].some((side) => side?.problems.length !== 0);
      const isDone = [status?.here, status?.there].every(
        (side) => side?.has_caught_up === true && side.writes === 'open' && side.lacks?.versions === 0,
      );
      if (isStill && !this.#needsMending && (hasProblem || isDone)) break;
      if (round === maxRounds)
        throw new Violation(
          isStill ? 'the sites become equal, or show a problem' : 'the sites stay still',
          inspect(status, { depth: 3 }),
        );
    }
    model.requireRevocations();
    model.requireConflict();
    const warnings = await Promise.all(sides.map((at) => pairWarnings(sites[at].sites.own.engine)));
    if (warnings.some((some) => some.length === 0)) {
      model.requireEqual('identities');
      model.requireEqual('buckets');
    }
    for (const at of sides) await this.#checkKeys(at);
  }

  async #pairAgain(at: Side): Promise<void> {
    for (const side of [at, opposite(at)]) {
      if ((await this.#status(at))?.error === null) return;
      await this.take({ at: side, do: 'pair' });
      if (!this.#lastRefusal.includes('this site is fenced')) continue;
      await this.take({ at: side, do: 'failover', force: true });
      await this.take({ at: side, do: 'pair' });
    }
  }

  async #mend(): Promise<void> {
    for (const { replicator } of Object.values(this.#parts.sites)) {
      for (const { bucket } of await replicator.status()) {
        await replicator.compare({ bucket, mend: true, cursor: undefined }).catch((error: unknown) => {
          // The other site may lack the bucket, which the status shows.
          if (!(error instanceof RemoteError)) throw error;
        });
      }
    }
    this.#needsMending = false;
  }

  async #sync(at: Side): Promise<void> {
    for (const side of [at, opposite(at), at, opposite(at)]) await this.#work({ at: side, do: 'exchange' });
    for (const side of sides) await this.#work({ at: side, do: 'replicate' });
    const status = await this.#status(at);
    if (
      this.#backups.size > 0 &&
      status?.error === null &&
      this.#parts.sites[at].isReachable &&
      (await this.#status(opposite(at)))?.error === null
    )
      for (const backup of this.#backups.values()) backup.isOutlived = true;
  }

  async #changeIdentity(step: IdentityStep): Promise<void> {
    const { sites, model } = this.#parts;
    const { at, name } = step;
    const isHeld = step.do === 'remove' && /^[gp]/.test(name);
    const { permits, names } = model.views[at];
    for (const [holder = '', held = ''] of isHeld ? [...permits].map(idsIn) : [])
      if (names.get(held) === name)
        await this.#changeIdentity({ at, do: 'hold', name: names.get(holder) ?? '', of: name, holds: false });
    await changeIdentity(sites[at], step, this.#keys);
    model.changedByClient(at, { view: await look(sites[at]), revokes: !isHeld });
  }

  async #changeBucket(step: BucketStep): Promise<void> {
    const { sites, model } = this.#parts;
    const { at, bucket } = step;
    const view = model.views[at];
    const id = [...view.names].find(([, name]) => name === bucket)?.[0];
    const account = step.do === 'make bucket' ? step.account : (id?.[0] ?? '1');
    const versions = [...view.versions]
      .filter((one) => one.startsWith(`${id} `))
      .map((one) => one.split(' ')[1] ?? '');
    const { own } = sites[at].sites;
    const pair = await pairRow.read(own.engine.state);
    const isFenced =
      pair !== undefined &&
      pair.isEnding !== true &&
      pair.order.here !== 'open' &&
      (await own.report(pair, { withQueue: false })).followsOrder;
    const status = await changeBucket(sites[at], step, { account, versions });
    if (isFenced && status < 300 && (step.do === 'put' || step.do === 'delete'))
      throw new Violation('a confirmed fence holds', `${at} has answered ${status}`);
    if (status === 400 || status === 500)
      throw new Violation('a client is understood', `${step.do}: ${status}`);
    model.changedByClient(at, { view: await look(sites[at]), revokes: step.do !== 'delete bucket' });
  }

  /** Runs a job or a command, perhaps with a fault. */
  async #work(
    step: Step<'exchange' | 'replicate' | 'pair' | 'unpair' | 'failover' | 'failback'>,
  ): Promise<void> {
    const { world, sites, model } = this.#parts;
    const { at, fault } = step;
    const [site, other] = [sites[at], sites[opposite(at)]];
    const { machine } = fault?.strikesOther === true ? other : site;
    const known = model.views.east.versions.union(model.views.west.versions);
    world.nowMs += 1500;
    machine.fault = fault;
    this.#lastRefusal = '';
    try {
      if (step.do === 'exchange') await site.sites.exchange.round(signal);
      else if (step.do === 'replicate') await site.replicator.runNow();
      else if (step.do === 'pair') {
        const { accessKeyId: access_key_id, secretAccessKey: secret_access_key } = adminOf('1');
        const places = {
          name: opposite(at),
          endpoint: other.endpoint,
          own_name: at,
          own_endpoint: site.endpoint,
        };
        await site.sites.pair(
          { ...places, access_key_id, secret_access_key, delete_versions: world.setup.deletions },
          signal,
        );
      } else {
        const method = ({ unpair: 'unpair', failover: 'failOver', failback: 'failBack' } as const)[step.do];
        const isEnding = (await pairRow.read(site.machine.state))?.isEnding === true;
        await site.sites[method]({ force: step.force, signal });
        if (step.do === 'unpair' && !step.force && !isEnding && !this.#needsMending)
          for (const side of sides)
            this.#requireNone('an unpairing leaves nothing behind', model.lacks(side));
      }
    } catch (error) {
      const isRefused = error instanceof ControlRefusedError || error instanceof RemoteError;
      const isInjected = error instanceof CommitUnknownError || inspect(error).includes(injected);
      if (!isRefused && (fault === undefined || !isInjected)) throw error;
      this.#lastRefusal = String(error);
    }
    machine.fault = undefined;
    model.hasFailed ||= step.do === 'exchange' && fault !== undefined;
    const crashed = sides.find((side) => sites[side].machine.hasCrashed);
    if (crashed !== undefined) await sites[crashed].restart();
    for (const { machine } of [site, other]) {
      const id = (await pairRow.read(machine.state))?.order.id;
      if (id !== undefined && !this.#beforeOrder.has(id)) this.#beforeOrder.set(id, known);
    }
    const changed = step.do === 'replicate' ? opposite(at) : at;
    model.changedByPair(changed, await look(sites[changed]));
    // A gateway does one round before it opens its port.
    if (crashed !== undefined) await this.#work({ at: crashed, do: 'exchange' });
  }

  /** Holds each yes of the status against what the sites have. */
  async #status(at: Side): Promise<SitePair | null> {
    const { sites, model } = this.#parts;
    const status = await readPairStatus(sites[at].sites.own, signal);
    if (status === null) return null;
    if (status.identities_equal === true) model.requireEqual('identities');
    if (status.settings_equal === true) model.requireEqual('buckets');
    if (status.identities_equal !== true || status.settings_equal !== true) return status;
    model.agree();
    if (this.#needsMending) return status;
    const id = (await pairRow.read(sites[at].machine.state))?.order.id.replaceAll('+', '');
    for (const [side, { lacks, has_caught_up: hasCaughtUp }] of [
      [at, status.here],
      [opposite(at), status.there],
    ] as const) {
      if (lacks?.versions === 0 && lacks.is_complete)
        this.#requireNone('an empty `lacks` is true', model.lacks(side));
      const older = model.lacks(side).intersection(this.#beforeOrder.get(id ?? '') ?? new Set());
      if (hasCaughtUp) this.#requireNone('"has caught up" is true', older);
    }
    return status;
  }

  #requireNone(promise: string, versions: ReadonlySet<string>): void {
    if (versions.size > 0) throw new Violation(promise, `a site lacks ${[...versions].join(', ')}`);
  }

  /** Signs with every secret that a key has ever had. */
  async #checkKeys(at: Side): Promise<void> {
    const { sites, model } = this.#parts;
    for (const key of this.#keys) {
      for (const right of Object.keys(rights) as Right[]) {
        const { status } = await sites[at].send(`GET /fixed?${right}`, { key });
        const wanted = isAllowed(model.views[at], {
          key: `${key.accessKeyId} ${key.secretAccessKey}`,
          right,
        });
        if (status !== (wanted ? 200 : 403))
          throw new Violation(
            'a key has its rights',
            `${at} answers ${key.accessKeyId} with ${status} for ${right}`,
          );
      }
    }
  }
}
