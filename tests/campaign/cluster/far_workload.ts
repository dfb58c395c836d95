import { setTimeout as sleep } from 'node:timers/promises';
import type { DescribedTier } from '../../../admin/tiers/api.ts';
import { movesAtOnce } from '../../../backend/engine/tiers/mover.ts';
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import type { S3Answer, S3Caller } from '../../harness/s3_caller.ts';
import type { Random } from '../../sim/random.ts';
import type { OperationCounts } from '../operation_counts.ts';
import { absent, contentOf, isContent, type Value } from './content.ts';
import type { FarStore } from './far_store.ts';
import { eventually, type Scene } from './faults/scene.ts';
import {
  listVersions,
  makeVersionedBucket,
  putSetting,
  succeed,
  textOf,
  type ListedVersion,
} from './s3_calls.ts';

/** Has this name in both stores. */
const bucket = 'mirrored';
const tier = { name: 'COLD', bucket: 'cold' };
const partBytes = 5 * 1024 ** 2;
const writesPerKey = 4;
const stepMs = 700;
const callsAtOnce = 4;
/** Says what a version has whose write was not acknowledged. */
const nameHeader = 'x-amz-meta-name';

/** Writes and reads versions that the cluster replicates to the far store, and then moves to a tier there. */
export class FarWorkload {
  readonly counts = {
    acknowledged: 0,
    replicated: 0,
    tiered: 0,
    readsOfTierUnderFaults: 0,
    orphansInTier: 0,
  };
  readonly #scene: Scene;
  readonly #far: FarStore;
  readonly #random: Random;
  readonly #operations: OperationCounts;
  /** By the path of the version. */
  readonly #acknowledged = new Map<string, Value>();
  /** Acknowledged without a version ID, and not read since. */
  readonly #unseen = new Set<Value>();
  /** By name. */
  readonly #sent = new Map<string, Value>();
  /** Paths of the uploads that may be unfinished. */
  readonly #uploads = new Set<string>();

  constructor(
    scene: Scene,
    options: { readonly far: FarStore; readonly random: Random; readonly operations: OperationCounts },
  ) {
    this.#scene = scene;
    this.#far = options.far;
    this.#random = options.random;
    this.#operations = options.operations;
  }

  /** Also brings some versions into the tier, because on a busy machine few get there while clients and faults run. */
  async setUp(): Promise<void> {
    const { fleet } = this.#scene;
    const { asRemote, caller } = this.#far;
    const add = async (path: string, body: { readonly name: string }): Promise<void> => {
      if (!JSON.stringify(await fleet.admin('GET', path)).includes(`"name":"${body.name}"`))
        await fleet.admin('POST', path, body);
    };
    const atRemote = { ...tier, remote: asRemote.name };
    await this.#surely('the tier and the replication are set up', async () => {
      for (const name of [bucket, tier.bucket]) await makeVersionedBucket(caller, name);
      await makeVersionedBucket(this.#gateway(), bucket);
      await add('/remotes', asRemote);
      await add('/tiers', atRemote);
      await putSetting(this.#gateway(), `/${bucket}?replication`, replicationTo(asRemote.name));
      await putSetting(this.#gateway(), `/${bucket}?lifecycle`, lifecycle);
      for (const sizeBytes of [100, 50_000, 300_000, partBytes + 1])
        await this.#put(`/${bucket}/first`, sizeBytes);
    });
    await eventually(this.#scene, 'the first versions are in the tier', async () =>
      unmoved(await listVersions(this.#gateway(), bucket)),
    );
  }

  /** Makes one request, which may fail. */
  async step(): Promise<void> {
    const random = this.#random;
    await sleep(stepMs);
    const isRead = random.chance(0.45);
    const outcome = await (isRead ? this.#readAny() : this.#change()).then(
      () => 'succeeded' as const,
      () => (isRead ? 'failed' : 'unknown'),
    );
    this.#operations.add(`${isRead ? 'read' : 'write'} of a replicated version`, outcome);
  }

  /** Waits for replication and transitions, and reads every version in both stores. Call it after the last fault. */
  async verify(): Promise<void> {
    const { fleet, onViolation, log } = this.#scene;
    // The far store refuses a gateway with a wrong clock, and refused versions wait for up to 15 minutes.
    await this.#surely('replication is tried again', () =>
      fleet.admin('POST', `/replication/${bucket}/retry`),
    );
    let versions: ListedVersion[] = [];
    // A gateway with a wrong clock has written these keys. No rule moves them yet, and the far store may refuse them.
    const early = new Set<string>();
    const isDue = ({ key }: ListedVersion): boolean => !early.has(key);
    await eventually(this.#scene, 'all versions are replicated and in the tier', async () => {
      versions = await listVersions(this.#gateway(), bucket);
      for (const { key, mtimeMs } of versions) if (mtimeMs > Date.now()) early.add(key);
      const replicas = (await listVersions(this.#far.caller, bucket)).filter(isDue);
      this.counts.replicated = replicas.length;
      return unequal(versions.filter(isDue), replicas) ?? unmoved(versions.filter(isDue));
    });
    const listed = new Map(versions.map(({ path, isMarker }) => [path, isMarker]));
    for (const [path, value] of this.#acknowledged)
      if (listed.get(path) !== (value === absent)) onViolation(`the acknowledged version ${path} is lost`);
    const objects = versions.filter(({ isMarker }) => !isMarker);
    await mapConcurrently(objects, callsAtOnce, (version) =>
      eventually(this.#scene, `both stores serve ${version.path}`, async () => {
        const original = await this.#read(this.#gateway(), version.path);
        if (!isDue(version)) return undefined;
        const replica = await this.#read(this.#far.caller, version.path);
        const states = [original, replica].map(({ headers }) => String(headers['x-amz-replication-status']));
        if (states.join() !== 'COMPLETED,REPLICA') return `it is ${states.join(' and ')}`;
        if (original.headers['x-s3d-tier'] === 'true') this.counts.tiered += 1;
        return undefined;
      }),
    );
    for (const { name } of this.#unseen) onViolation(`the acknowledged ${name ?? 'delete marker'} is lost`);
    this.counts.acknowledged = this.#acknowledged.size;
    const { tiered, replicated } = this.counts;
    const stored = await this.#objectsInTier();
    const result = `${replicated} of ${versions.length} versions are replicated; ${tiered} are in the tier, which has ${stored} objects`;
    (tiered === 0 || stored < tiered ? onViolation : log)(result);
  }

  /** Deletes all versions and uploads in the cluster. */
  async removeAll(): Promise<void> {
    await eventually(this.#scene, 'the replicated bucket is empty', async () => {
      const versions = await listVersions(this.#gateway(), bucket);
      const paths = [...this.#uploads, ...versions.map(({ path }) => path)];
      const answers = await mapConcurrently(paths, callsAtOnce, (path) =>
        this.#gateway().call({ method: 'DELETE', path }),
      );
      return answers.find(({ status }) => status !== 204 && status !== 404)?.body.toString();
    });
  }

  /** Waits until the tier has given back its space. Call it after `removeAll`. */
  async verifyEmpty(): Promise<void> {
    const { fleet, onViolation } = this.#scene;
    await eventually(this.#scene, 'the tier is empty', async () => {
      const { tiers } = (await fleet.admin('GET', '/tiers')) as { tiers: DescribedTier[] };
      const sums = tiers.flatMap((one) => [one.versions, one.bytes, one.remote_objects, one.remote_bytes]);
      return sums.every((sum) => sum === 0) ? undefined : JSON.stringify(tiers);
    });
    const orphans = (this.counts.orphansInTier = await this.#objectsInTier());
    // The uploads of a gateway that was paused can arrive after their deletion, and no audit looks at a tier.
    if (orphans > movesAtOnce) onViolation(`${orphans} objects are left in the empty tier`);
  }

  async #objectsInTier(): Promise<number> {
    let versions: ListedVersion[] = [];
    await this.#surely(
      'the tier is listed',
      async () => (versions = await listVersions(this.#far.caller, tier.bucket)),
    );
    return versions.filter(({ key }) => /(?:^|\/)[0-9a-f]{2}\/[0-9a-f]{2}\/[0-9a-f]{64}$/.test(key)).length;
  }

  async #change(): Promise<void> {
    const random = this.#random;
    const path = `/${bucket}/k${Math.floor(this.#sent.size / writesPerKey) + random.below(3)}`;
    if (random.chance(0.15))
      this.#acknowledge(path, absent, await succeed(this.#gateway(), { method: 'DELETE', path }));
    else
      await this.#put(
        path,
        (random.chance(0.03) ? partBytes : 0) + 1 + random.below(random.pick([2000, 300_000])),
      );
  }

  async #put(path: string, sizeBytes: number): Promise<void> {
    const value = { name: `version-${this.#sent.size}`, sizeBytes };
    this.#sent.set(value.name, value);
    const object = { path, body: contentOf(value.name, sizeBytes), headers: { [nameHeader]: value.name } };
    const answer =
      sizeBytes > partBytes ? this.#upload(object) : succeed(this.#gateway(), { method: 'PUT', ...object });
    this.#acknowledge(path, value, await answer);
  }

  async #upload(object: {
    readonly path: string;
    readonly body: Buffer;
    readonly headers: Record<string, string>;
  }): Promise<S3Answer> {
    const gateway = this.#gateway();
    const begun = await succeed(gateway, {
      method: 'POST',
      path: `${object.path}?uploads`,
      headers: object.headers,
    });
    const path = `${object.path}?uploadId=${textOf(begun.body.toString(), 'UploadId')}`;
    this.#uploads.add(path);
    let parts = '';
    for (const [at, body] of [
      object.body.subarray(0, partBytes),
      object.body.subarray(partBytes),
    ].entries()) {
      const { headers } = await succeed(gateway, {
        method: 'PUT',
        path: `${path}&partNumber=${at + 1}`,
        body,
      });
      parts += `<Part><PartNumber>${at + 1}</PartNumber><ETag>${String(headers['etag'])}</ETag></Part>`;
    }
    const body = Buffer.from(`<CompleteMultipartUpload>${parts}</CompleteMultipartUpload>`);
    return succeed(gateway, { method: 'POST', path, body });
  }

  #acknowledge(path: string, value: Value, { headers }: S3Answer): void {
    const id = headers['x-amz-version-id'];
    // A slow completion of an upload sends its headers before the version has an ID.
    if (id === undefined) this.#unseen.add(value);
    else this.#acknowledged.set(`${path}?versionId=${String(id)}`, value);
  }

  async #readAny(): Promise<void> {
    const [path] = this.#random.pick([...this.#acknowledged].filter(([, value]) => value !== absent));
    const { headers } = await this.#read(this.#gateway(), path);
    if (headers['x-s3d-tier'] === 'true') this.counts.readsOfTierUnderFaults += 1;
  }

  /** Reads and checks a version that must exist. @throws if the store can't serve it now */
  async #read(caller: S3Caller, path: string): Promise<S3Answer> {
    const answer = await caller.call({ method: 'GET', path });
    const { status, headers, body } = answer;
    if (status !== 200 && status !== 404) throw new Error(`GET ${path}: ${status} ${body.toString()}`);
    const value = this.#acknowledged.get(path) ?? this.#sent.get(String(headers[nameHeader])) ?? absent;
    this.#unseen.delete(value);
    if (!isContent(value, body)) {
      const store = caller === this.#far.caller ? 'the far store' : 'the cluster';
      this.#scene.onViolation(
        `${store} serves ${path} as ${status} with ${body.length} bytes, not ${JSON.stringify(value)}`,
      );
    }
    return answer;
  }

  #gateway(): S3Caller {
    const { fleet } = this.#scene;
    const running = fleet.runningGateways;
    return fleet.caller(this.#random.pick(running.length > 0 ? running : fleet.gateways));
  }

  #surely(what: string, action: () => Promise<unknown>): Promise<void> {
    return eventually(this.#scene, what, () => action().then(() => undefined));
  }
}

function unequal(here: readonly ListedVersion[], there: readonly ListedVersion[]): string | undefined {
  for (let at = 0; at < Math.max(here.length, there.length); at++) {
    const [original = 'nothing', replica = 'nothing'] = [here[at]?.identity, there[at]?.identity];
    if (original !== replica) return `the cluster lists ${original}, but the far store ${replica}`;
  }
  return undefined;
}

function unmoved(versions: readonly ListedVersion[]): string | undefined {
  const left = versions.filter((one) => !one.isMarker && one.storageClass !== tier.name);
  return left[0] && `${left.length} versions have not moved, such as ${left[0].identity}`;
}

function replicationTo(remote: string): string {
  return `<ReplicationConfiguration><Role>arn:s3d:remote:::${remote}</Role><Rule>
<Status>Enabled</Status><Priority>1</Priority><Filter/>
<DeleteMarkerReplication><Status>Enabled</Status></DeleteMarkerReplication>
<Destination><Bucket>arn:aws:s3:::${bucket}</Bucket></Destination>
</Rule></ReplicationConfiguration>`;
}

/** Small objects move to a tier only by a rule that filters by size. */
const lifecycle = `<LifecycleConfiguration><Rule>
<Status>Enabled</Status><Filter><ObjectSizeLessThan>${2 * partBytes}</ObjectSizeLessThan></Filter>
<Transition><Days>0</Days><StorageClass>${tier.name}</StorageClass></Transition>
<NoncurrentVersionTransition><NoncurrentDays>0</NoncurrentDays><StorageClass>${tier.name}</StorageClass></NoncurrentVersionTransition>
</Rule></LifecycleConfiguration>`;
