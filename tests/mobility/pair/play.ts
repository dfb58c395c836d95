import { inspect, isDeepStrictEqual } from 'node:util';
import { ControlRefusedError } from '../../../control/refused_error.ts';
import type { SitePair } from '../../../admin/sites/api.ts';
import { pairWarnings, readPairStatus } from '../../../control/sites/status.ts';
import { pairRow } from '../../../backend/engine/paired_buckets.ts';
import { CommitUnknownError } from '../../../backend/engine/commit.ts';
import { RemoteError } from '../../../backend/remotes/remote.ts';
import type { NewKey } from '../../../iam/store/key_pair.ts';
import type { Rows } from '../machine.ts';
import { Violation } from '../model.ts';
import { dayMs, injected, World } from '../world.ts';
import { changeBucket, changeIdentity, type BucketStep, type IdentityStep } from './clients.ts';
import { Judge, saysEqual } from './judge.ts';
import { PairModel } from './model.ts';
import { opposite, sides, type Script, type Side, type Step } from './script.ts';
import type { Listed } from './sight.ts';
import { adminOf, PairedSite } from './site.ts';
import { idsIn, isAllowed, look } from './view.ts';

const maxRounds = 10;
const maxPairings = 8;
const { signal } = new AbortController();

/** Plays a script, and returns the first promise that it breaks. `trace` gets each step with the sites after it. */
export async function play(script: Script, trace?: (line: string) => void): Promise<Violation | undefined> {
  const world = new World(script.setup);
  await using east = await PairedSite.open(world);
  await using west = await PairedSite.open(world);
  const [sites, keys] = [{ east, west }, new Array<NewKey>()];
  const judge = await Judge.open({ sites, keys, clock: world.clock, keepsDeleted: !script.setup.deletions });
  const views = { east: await look(east), west: await look(west) };
  const model = new PairModel(views, (bucket) => judge.history.hasWritten(bucket));
  const game = new Game({ world, sites, keys, model, judge, trace });
  try {
    for (const step of script.steps) await game.take(step);
    await game.settle();
    await judge.close();
    return undefined;
  } catch (error) {
    if (error instanceof Violation) return error;
    return new Violation(`no error without a fault (${String(error).slice(0, 40)})`, inspect(error));
  }
}

interface Parts {
  readonly world: World<Script['setup']>;
  readonly sites: Readonly<Record<Side, PairedSite>>;
  /** Each key that anybody was told. */
  readonly keys: NewKey[];
  readonly model: PairModel;
  readonly judge: Judge;
  readonly trace: ((line: string) => void) | undefined;
}

class Game {
  readonly #parts: Parts;
  readonly #backups = new Map<Side, Rows>();
  #lastRefusal = '';
  #writes = 0;
  /** Versions that existed when an operator's order was given, by its ID. */
  readonly #beforeOrder = new Map<string, ReadonlySet<string>>();
  /** The revisions of the users and buckets that the model has seen at each site. */
  readonly #seen = new Map<Side, string>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  async take(step: Step): Promise<void> {
    const { world, sites, judge, trace } = this.#parts;
    const { at } = step;
    const site = sites[at];
    trace?.(JSON.stringify(step));
    world.nowMs += 1500;
    if ('name' in step) await this.#changeIdentity(step);
    else if ('bucket' in step) await this.#changeBucket(step);
    else if (step.do === 'clear') await this.#delete(at, () => true);
    else if (step.do === 'status') await this.#status(at);
    else if (step.do === 'sync') await this.#sync(at);
    else if (step.do === 'days') world.nowMs += step.count * dayMs;
    else if (step.do === 'expire') await this.#expire(at);
    else if (step.do === 'copy') await this.#runCopy(step);
    else if (step.do === 'resume') await site.resume();
    else if (step.do === 'partition')
      for (const side of sides) sites[side].isReachable = !step.unreachable.includes(side);
    else if (step.do === 'backup') {
      this.#backups.set(at, new Map(site.machine.state.rows));
      judge.afterBackup(at);
    } else if (step.do === 'destroy' || step.do === 'restore') await this.#lose(step);
    else await this.#work(step);
    if (trace !== undefined) this.#show(trace);
  }

  #show(trace: (line: string) => void): void {
    const { model, judge } = this.#parts;
    for (const side of sides) {
      const { permits, names } = model.views[side];
      const { versions, readers } = judge.sights[side];
      const text = [...permits].filter((one) => !one.includes('spares')).join(', ');
      trace(
        `    ${side}: ${text.replaceAll(/<(.+?)>/g, (_, id: string) => `${names.get(id)}#${id.slice(-2)}`)}`,
      );
      for (const name of versions.keys()) trace(`      ${[name, ...(readers.get(name) ?? [])].join(' ')}`);
    }
  }

  /** Ends all faults, and does what the manual asks for. The sites must then become equal, or show a problem. */
  async settle(): Promise<void> {
    const { sites, model, judge } = this.#parts;
    await this.take({ at: 'east', do: 'partition', unreachable: [] });
    for (const at of sides) await this.take({ at, do: 'resume' });
    for (const at of sides) await this.take({ at, do: 'exchange' });
    await this.#pairAgain();
    await this.take({ at: 'east', do: 'failback', force: false });
    await this.#rest();
    await judge.requireRevocations();
    model.requireRevocations();
    model.requireConflict();
    const warnings = await Promise.all(sides.map((at) => pairWarnings(sites[at].sites.own.engine)));
    if (warnings.some((some) => some.length === 0)) {
      model.requireEqual('identities');
      model.requireEqual('buckets');
    }
    for (const at of sides) await this.#checkKeys(at);
    // A bucket that stays at one site is a problem, which would spare all others the judge's comparison.
    const remade = sides.flatMap((at) =>
      [...judge.sights[opposite(at)].buckets]
        .filter((id) => this.#bucketId(at, id.slice(2)) === undefined)
        .map((id): Step => ({ at, do: 'make bucket', bucket: id.slice(2), account: id[0] as '1' | '2' })),
    );
    for (const step of remade) await this.take(step);
    if (remade.length > 0) await this.#rest();
  }

  /** Runs the jobs until nothing changes any more. */
  async #rest(): Promise<void> {
    const { world, sites, model, judge } = this.#parts;
    let last: unknown;
    for (let round = 0; ; round++) {
      world.nowMs += 20 * 60_000;
      await this.#deleteRivals();
      await this.take({ at: 'east', do: 'sync' });
      const status = await this.#status('east');
      const roots = await Promise.all(
        sides.flatMap((at) => Object.values(sites[at].sites.own.shared).map((one) => one.summary())),
      );
      const queued = [status?.here, status?.there].map((side) => side?.lacks?.versions);
      const state = [roots, queued, { ...model.views }, sides.map((at) => judge.sights[at].versions)];
      const isStill = isDeepStrictEqual(last, state);
      last = state;
      const hasProblem = [status?.here, status?.there].some((side) => side?.problems.length !== 0);
      const isDone = [status?.here, status?.there].every(
        (side) => side?.has_caught_up === true && side.writes === 'open' && side.lacks?.versions === 0,
      );
      if (isStill && (hasProblem || isDone)) return;
      if (round === maxRounds)
        throw new Violation(
          isStill ? 'the sites become equal, or show a problem' : 'the sites stay still',
          inspect(status, { depth: 3 }),
        );
    }
  }

  /** Of two objects from before versioning that have one key, the manual has the operator delete one. */
  async #deleteRivals(): Promise<void> {
    const { sites, judge } = this.#parts;
    const [east, west] = sides.map((at) => [...judge.sights[at].versions.values()]) as [Listed[], Listed[]];
    for (const version of west.filter(({ versionId }) => versionId === 'null')) {
      const isOfKey = ({ bucket, key }: Listed): boolean => bucket === version.bucket && key === version.key;
      if (!east.some((one) => isOfKey(one) && one.versionId === 'null' && one.name !== version.name))
        continue;
      const [bucket, index] = [version.bucket.slice(2), west.filter(isOfKey).indexOf(version)];
      // A fenced site would wait for the other one's object for ever.
      await this.take({ at: 'west', do: 'failback', force: true });
      await this.take({ at: 'west', do: 'exchange' });
      await this.take({ at: 'west', do: 'delete version', bucket, key: version.key, index });
      for (const at of sides) await sites[at].replicator.retry(bucket);
    }
  }

  /** Pairs the sites unless they are paired. If that is refused, it does what the refusal asks for. */
  async #pairAgain(): Promise<void> {
    const refusals = new Set<string>();
    for (let attempt = 0; ; attempt++) {
      const statuses = [await this.#status('east'), await this.#status('west')];
      if (statuses.every((status) => status?.error === null)) return;
      if (attempt === maxPairings)
        throw new Violation('the sites can be paired again', [...refusals].join('; '));
      const at = attempt % 2 === 0 ? 'east' : 'west';
      await this.take({ at, do: 'pair' });
      if (this.#lastRefusal.includes('this site is fenced')) {
        await this.take({ at, do: 'failover', force: true });
        await this.take({ at, do: 'pair' });
      }
      const refusal = this.#lastRefusal;
      if (refusal.includes('make them equal')) {
        const spare = statuses[0] === null && statuses[1] !== null ? 'east' : 'west';
        await this.take({ at: spare, do: 'failback', force: true });
        await this.take({ at: spare, do: 'exchange' });
        const named: readonly string[] = refusal.replace(/make them equal.*/, '').match(/\w+/g) ?? [];
        // An identity may have another name there.
        await this.#delete(spare, (name) => refusals.has(refusal) || named.includes(name));
      }
      refusals.add(refusal);
      for (const side of sides) await this.take({ at: side, do: 'exchange' });
    }
  }

  /** Deletes identities and buckets, users first. */
  async #delete(at: Side, isChosen: (name: string) => boolean): Promise<void> {
    for (const [id, name] of [...this.#parts.model.views[at].names].toReversed())
      if (isChosen(name))
        await this.take(
          id.includes('/') ? { at, do: 'delete bucket', bucket: name } : { at, do: 'remove', name },
        );
  }

  async #sync(at: Side): Promise<void> {
    for (const side of [at, opposite(at), at, opposite(at)]) await this.#work({ at: side, do: 'exchange' });
    for (const side of sides) await this.#work({ at: side, do: 'replicate' });
    await this.#status(at);
  }

  async #expire(at: Side): Promise<void> {
    await this.#parts.sites[at].engine.runLifecycle();
    await this.#parts.judge.afterRules(at);
  }

  async #lose(step: Step<'destroy' | 'restore'>): Promise<void> {
    const { at, do: kind } = step;
    const { sites, model, judge } = this.#parts;
    if (kind === 'destroy') this.#backups.delete(at);
    const backup = this.#backups.get(at);
    if (kind === 'restore' && backup === undefined) return;
    if (backup === undefined) await sites[at].replace();
    else await sites[at][step.do === 'restore' && step.isSnapshot === true ? 'restart' : 'restore'](backup);
    model.lose(at, await look(sites[at]));
    await judge.afterLoss(at, { isRestored: backup !== undefined });
    // Backups from before an unpairing can bring the pair back.
    if (judge.isApart && !(await this.#pairs()).includes(undefined)) judge.afterPairing();
    await this.#work({ at, do: 'exchange' });
  }

  async #runCopy({ at, acts, isClone, isResumed = false }: Step<'copy'>): Promise<void> {
    const { world, sites, judge } = this.#parts;
    const before = await this.#pairs();
    await using copy = await (isResumed ? sites[at].resumeClone() : sites[at].copy({ isClone }));
    const refused = (error: unknown): void => {
      if (!(error instanceof ControlRefusedError)) throw error;
    };
    for (const act of [undefined, ...acts]) {
      if (act === 'unpair') await copy.sites.unpair({ force: true, signal }).catch(refused);
      else if (act === 'failover') await copy.sites.failOver({ force: true, signal }).catch(refused);
      else if (act !== undefined) {
        for (const id of judge.sights[at].buckets) {
          const facts = { account: id[0] ?? '', versions: [], write: ++this.#writes };
          await changeBucket(copy, { at, do: act, bucket: id.slice(2), key: 'a' }, facts);
        }
      }
      world.nowMs += 11_000;
      await copy.sites.exchange.round(signal);
      await copy.replicator.runNow();
    }
    await judge.afterCopy();
    const after = await this.#pairs();
    if (!isDeepStrictEqual(before, after))
      throw new Violation('a copy ends or fences only its own pair', inspect({ before, after }));
  }

  /** Returns what each site's status says of writes at the two sites. Undefined for a site without a pair. */
  async #pairs(): Promise<(string | undefined)[]> {
    const pairs = [];
    for (const at of sides) {
      const status = await readPairStatus(this.#parts.sites[at].sites.own, signal);
      pairs.push(status?.is_ending === false ? `${status.here.writes} ${status.there.writes}` : undefined);
    }
    return pairs;
  }

  /** Returns whether a site may have other permits than at the last call. */
  #hasChanged(at: Side): boolean {
    const { users, buckets } = this.#parts.sites[at].revisions;
    const seen = this.#seen.get(at);
    return this.#seen.set(at, `${users} ${buckets}`).get(at) !== seen;
  }

  #bucketId(at: Side, name: string): string | undefined {
    return this.#parts.judge.sights[at].buckets.values().find((id) => id.slice(2) === name);
  }

  async #changeIdentity(step: IdentityStep): Promise<void> {
    const { sites, keys, model, judge } = this.#parts;
    const { at, name } = step;
    const isHeld = step.do === 'remove' && /^[gp]/.test(name);
    const { permits, names } = model.views[at];
    for (const [holder = '', held = ''] of isHeld ? [...permits].map(idsIn) : [])
      if (names.get(held) === name)
        await this.#changeIdentity({ at, do: 'hold', name: names.get(holder) ?? '', of: name, holds: false });
    await changeIdentity(sites[at], step, keys);
    // What is deleted at a site without a pair comes back by the next pairing, also if a restore has ended the pair there.
    const mayReturn =
      isHeld || (step.do === 'remove' && (await pairRow.read(sites[at].machine.state)) === undefined);
    if (this.#hasChanged(at)) model.changedByClient(at, { view: await look(sites[at]), revokes: !mayReturn });
    await judge.afterClient(step);
  }

  async #changeBucket(step: BucketStep): Promise<void> {
    const { sites, model, judge } = this.#parts;
    const { at, bucket } = step;
    const id = this.#bucketId(at, bucket);
    const account = step.do === 'make bucket' ? step.account : (id?.[0] ?? '1');
    const versions = [...judge.sights[at].versions.values()].filter((one) => one.bucket === id);
    const { own } = sites[at].sites;
    const pair = await pairRow.read(own.engine.state);
    const isFenced =
      pair !== undefined &&
      pair.isEnding !== true &&
      pair.order.here !== 'open' &&
      (await own.report(pair, { withQueue: false })).followsOrder;
    const status = await changeBucket(sites[at], step, { account, versions, write: ++this.#writes });
    const isOfObject = step.do === 'put' || step.do === 'delete' || step.do === 'delete version';
    if (isFenced && status < 300 && isOfObject)
      throw new Violation('a confirmed fence holds', `${at} has answered ${status}`);
    if (status === 400 || status === 500)
      throw new Violation('a client is understood', `${step.do}: ${status}`);
    if (this.#hasChanged(at))
      model.changedByClient(at, { view: await look(sites[at]), revokes: step.do !== 'delete bucket' });
    await judge.afterClient(step);
  }

  /** Runs a job or a command, perhaps with a fault. */
  async #work(
    step: Step<'exchange' | 'replicate' | 'pair' | 'unpair' | 'failover' | 'failback'>,
  ): Promise<void> {
    const { world, sites, model, judge } = this.#parts;
    const { at, fault } = step;
    const [site, other] = [sites[at], sites[opposite(at)]];
    const { machine } = fault?.strikesOther === true ? other : site;
    const known = new Set(sides.flatMap((side) => [...judge.sights[side].versions.keys()]));
    if (step.do === 'exchange' && other.isReachable) await judge.beforeExchange();
    if (step.do === 'pair' && judge.isApart) model.unite();
    const wasPaired = step.do === 'unpair' && !(await this.#pairs()).includes(undefined);
    let hasUnpaired = false;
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
        hasUnpaired = step.do === 'unpair' && !step.force && !isEnding;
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
    await judge.afterWork();
    for (const side of sides) {
      if (hasUnpaired) this.#requireNone('an unpairing leaves nothing behind', this.#lacks(side));
      if (this.#hasChanged(side)) model.changedByPair(side, await look(sites[side]));
    }
    if (step.do === 'pair' && judge.isApart && !(await this.#pairs()).includes(undefined))
      judge.afterPairing();
    if (step.do === 'unpair' && wasPaired && (await this.#pairs()).includes(undefined))
      judge.afterUnpairing();
    // A gateway does one round before it opens its port.
    if (crashed !== undefined) await this.#work({ at: crashed, do: 'exchange' });
  }

  /** Holds each yes of the status against what the sites have. */
  async #status(at: Side): Promise<SitePair | null> {
    const { world, sites, model, judge } = this.#parts;
    let status = await readPairStatus(sites[at].sites.own, signal);
    if (saysEqual(status) && (await judge.awaitsRules())) {
      // A site that has run its rules today does so again only after midnight.
      world.nowMs += dayMs - (world.nowMs % dayMs);
      for (const side of sides) await this.take({ at: side, do: 'expire' });
      status = await readPairStatus(sites[at].sites.own, signal);
    }
    if (saysEqual(status)) await judge.requireEqual();
    if (status === null) return null;
    if (status.identities_equal === true) model.requireEqual('identities');
    if (status.settings_equal === true) model.requireEqual('buckets');
    if (status.identities_equal !== true || status.settings_equal !== true) return status;
    model.agree();
    judge.agree();
    const id = (await pairRow.read(sites[at].machine.state))?.order.id.replaceAll('+', '');
    for (const [side, { lacks, has_caught_up: hasCaughtUp }] of [
      [at, status.here],
      [opposite(at), status.there],
    ] as const) {
      if (lacks?.versions === 0 && lacks.is_complete)
        this.#requireNone('an empty `lacks` is true', this.#lacks(side));
      const older = this.#lacks(side).intersection(this.#beforeOrder.get(id ?? '') ?? new Set());
      if (hasCaughtUp) this.#requireNone('"has caught up" is true', older);
    }
    return status;
  }

  #lacks(at: Side): Set<string> {
    const { history, sights } = this.#parts.judge;
    return history.lacks(at, sights);
  }

  #requireNone(promise: string, versions: ReadonlySet<string>): void {
    if (versions.size > 0) throw new Violation(promise, `a site lacks ${[...versions].join(', ')}`);
  }

  /** Signs with every secret that a key has ever had. */
  async #checkKeys(at: Side): Promise<void> {
    const { sites, keys, model, judge } = this.#parts;
    if (!judge.sights[at].buckets.has('1/fixed')) return;
    for (const key of keys) {
      for (const right of ['versioning', 'location'] as const) {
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
