/** Ends faults, and checks that the cluster recovers and tells the truth about it. */
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually, type Scene } from './faults/scene.ts';
import type { Fleet } from './fleet.ts';
import type { Bay } from './host_fleet.ts';
import { levels, toleranceOf, type Tolerance } from './protection.ts';

/** The answer to `GET /health` for administrators, as far as the campaign reads it. */
interface Health {
  readonly nodes: readonly { readonly id: number; readonly state: string; readonly membership: string }[];
  readonly replication: readonly { readonly id: number; readonly role: string; readonly up: boolean }[];
  readonly failed_disks: readonly {
    readonly role: string;
    readonly id: number;
    readonly host: string;
    readonly path: string;
    readonly state: string;
    readonly reason: string;
  }[];
  /** Null while the database doesn't answer, like `protection`. */
  readonly repair: {
    readonly objects: number;
    readonly reasons: readonly string[];
    /** Absent if nothing is left to compare. */
    readonly comparing?: readonly string[];
    readonly rebalance: { readonly active: boolean };
  } | null;
  readonly protection: {
    readonly may_fail: Tolerance;
    readonly at_best: Tolerance;
    readonly less_protected_objects: number;
  } | null;
}

/** @throws unless the gateway says that it is ready */
export async function healthOf(fleet: Fleet, gateway: number): Promise<Health> {
  const { status, body } = await fleet.callAdmin(gateway, { method: 'GET', path: '/health' });
  if (status !== 200)
    throw new Error(`/health of gateway ${gateway}: ${status} ${body.toString().slice(0, 500)}`);
  return JSON.parse(body.toString()) as Health;
}

/** Ends all faults: starts or resumes all processes and repairs the network, clocks and disks. */
export async function heal({ fleet, network }: Scene): Promise<void> {
  await network.cut([]);
  await network.delay(undefined);
  await fleet.heal();
}

/** Waits until the cluster itself reports that everything is up, and no missing shards and no moves. */
export async function whole(scene: Scene, after: string): Promise<void> {
  const { fleet, wholeness, log } = scene;
  const startMs = performance.now();
  let wasCalm = false;
  await eventually(scene, `the cluster is whole after ${after}`, async () => {
    const isSecond = wasCalm;
    wasCalm = false;
    const unrest = unrestOf(fleet, (await fleet.admin('GET', '/health')) as Health);
    if (unrest.length > 0) return unrest.join('; ');
    wasCalm = !isSecond;
    if (!isSecond) return 'it was calm only once';
    // Then asks the nodes themselves, because the cluster notices a missing shard only after a moment.
    const { missing, misplaced } = await wholeness.look({ readAll: false });
    if (missing.length + misplaced.length === 0) return undefined;
    return `${missing.length} shards are missing, ${misplaced.length} lie on no member: ${missing.slice(0, 3).join(', ')}`;
  });
  log(`whole again ${Math.round((performance.now() - startMs) / 1000)} s after ${after}`);
}

/** Returns what the cluster says is not as it should be. */
function unrestOf(fleet: Fleet, { nodes, replication, failed_disks: disks, repair }: Health): string[] {
  if (repair === null) return ['the state of repair is unknown'];
  const votes = (id: number): boolean =>
    replication.some((db) => db.id === id && ['leader', 'follower'].includes(db.role));
  return [
    ...nodes
      .filter((node) => node.membership !== 'removed' && node.state !== 'up')
      .map(({ id }) => `node ${id} is away`),
    ...fleet.replicas.filter(({ id }) => !votes(id)).map(({ id }) => `db ${id} does not vote`),
    ...disks.map(({ path, state, reason }) => `${path} is ${state}: ${reason}`),
    ...(repair.objects > 0 ? [`${repair.objects} objects are short`, ...repair.reasons] : []),
    ...(repair.rebalance.active ? ['rebalancing is active'] : []),
    ...(repair.comparing ?? []),
  ];
}

/**
 * Checks that no gateway says that more may fail than the shards that are really there allow. Unless disks are out, it
 * also waits until both are what the layout allows. Call it while nothing is written: then placements only get better,
 * so what a gateway said before the shards were counted must hold for them.
 * @param out disks that are out of service, as all gateways know
 */
export async function checkProtection(scene: Scene, out: readonly Bay[] = []): Promise<void> {
  const { fleet, network, wholeness, log, onViolation } = scene;
  const { allowed, replicas } = fleet;
  const places = replicas
    .filter((replica) => !out.some((bay) => bay.replica === replica))
    .map(({ host, zone }) => ({ host: network.address(host), zone }));
  const database =
    replicas.length === 0 ? undefined : { places, quorum: Math.floor(replicas.length / 2) + 1 };
  const text = (tolerance: Tolerance): string =>
    levels.flatMap((level) => (level in allowed ? `${tolerance[level] ?? 'no'} ${level}` : [])).join(', ');
  // A gateway reuses its answer for a second.
  await sleep(1500);
  await eventually(scene, `${out.length > 0 ? 'something' : text(allowed)} may fail`, async () => {
    const answers = await Promise.all(fleet.runningGateways.map((gateway) => healthOf(fleet, gateway)));
    const claims = answers.flatMap(({ protection }) => protection ?? []);
    if (claims.length < answers.length) return 'a gateway does not say what may fail';
    const { holders, missing, unanswered } = await wholeness.look({
      readAll: false,
      without: out.map(({ node }) => node),
    });
    if (unanswered > 0) return `nodes gave no answer about ${unanswered} shards`;
    const real = toleranceOf({
      holders,
      data: fleet.code.data,
      placeOf: (node) => fleet.placeOf(node),
      database,
    });
    const said = claims.map((claim) => claim.may_fail);
    const comparison = `by the shards of ${holders.length} contents, ${text(real)} may fail; gateways say ${[...new Set(said.map(text))].join(' or ')}`;
    const details = [...new Set(claims.map((claim) => JSON.stringify(claim)))].join(' or ');
    if (said.some((claim) => levels.some((level) => (claim[level] ?? -1) > (real[level] ?? -1)))) {
      onViolation(
        `too much is promised: ${comparison}: ${details}; missing: ${missing.slice(0, 10).join(', ')}`,
      );
      return undefined;
    }
    const isBest =
      [real, ...said, ...claims.map((claim) => claim.at_best)].every((one) => text(one) === text(allowed)) &&
      claims.every((claim) => claim.less_protected_objects === 0);
    if (out.length === 0 && !isBest) return `${comparison}: ${details}`;
    log(comparison);
    return undefined;
  });
}
