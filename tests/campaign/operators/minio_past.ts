/** What the real MinIO has left on the disks of a site. */
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { MinioOnDisks } from '../../harness/migration/minio_on_disks.ts';
import type { Listed } from '../../harness/migration/plain_client.ts';
import { ageDisks } from '../../harness/migration/server_on_disks.ts';
import type { Random } from '../../sim/random.ts';
import { contentOf } from '../cluster/content.ts';
import { run } from '../network/ip.ts';
import { bucket, digestOf, versionKey } from './client.ts';
import { absent } from './ledger.ts';
import type { Site } from './site.ts';

/** The copying stores its position after 64 and after 320 versions. A pause between the two leaves some of the rest. */
const writes = 420;
/** MinIO keeps all but the last in its metadata files. */
const sizes = [100, 100, 3000, 3000, 20_000, 20_000, 20_000, 300_000];
/** The client's own keys have lower numbers. */
const firstKey = 2_000_000;

export interface MinioPast {
  readonly isVersioned: boolean;
  readonly versions: readonly Listed[];
  /** What MinIO has answered for each key of the ledger. */
  readonly served: ReadonlyMap<string, string>;
}

/** Lets MinIO fill a bucket on as many disks as the site has, and puts its files there. */
export async function fillByMinio(site: Site, random: Random): Promise<MinioPast> {
  await using minio = await MinioOnDisks.start({ disks: site.bays.length });
  const isVersioned = random.chance(0.5);
  await fill(minio, { isVersioned, random });
  const versions = await minio.client.list(bucket);
  const served = new Map<string, string>();
  for (const [key, history] of Map.groupBy(versions, (version) => version.key)) {
    const { status, body } = await minio.client.send('GET', { bucket, key });
    if (status !== 200 && status !== 404) throw new Error(`MinIO answers ${status} for ${key}`);
    served.set(key, status === 200 ? digestOf(body) : absent);
    for (const { id } of history.filter(({ etag }) => isVersioned && etag !== '')) {
      const answer = await minio.client.ok('GET', { bucket, key, query: { versionId: id } });
      served.set(versionKey(key, id), digestOf(answer.body));
    }
  }
  await minio.stop();
  await ageDisks(minio.paths, Date.now() + site.clockOffsetMs);
  for (const [at, { disk }] of site.bays.entries()) {
    await run('cp', ['--archive', `${minio.paths[at]}/.`, disk.path]);
    await run('sync', ['--file-system', disk.path]);
  }
  return { isVersioned, versions, served };
}

async function fill(
  minio: MinioOnDisks,
  { isVersioned, random }: { readonly isVersioned: boolean; readonly random: Random },
): Promise<void> {
  const { client } = minio;
  await client.ok('PUT', { bucket });
  const versioning = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
  if (isVersioned) await client.ok('PUT', { bucket, query: { versioning: '' }, body: versioning });
  const changes = Array.from({ length: writes }, (_, at) => ({
    key: `thing-${firstKey + (isVersioned ? random.below(writes / 2) : at)}`,
    body: isVersioned && random.chance(0.1) ? undefined : contentOf(`minio-${at}`, random.pick(sizes)),
  }));
  await mapConcurrently([...Map.groupBy(changes, ({ key }) => key).values()], 8, async (history) => {
    for (const { key, body } of history)
      await client.ok(body === undefined ? 'DELETE' : 'PUT', { bucket, key, body: body ?? '' });
  });
  const parts = [contentOf('first part', 5 * 1024 ** 2), contentOf('last part', 777)];
  await minio.upload({ bucket, key: `thing-${firstKey + writes}` }, parts);
}
