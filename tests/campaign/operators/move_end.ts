/** The end of a story that began on MinIO's disks. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { PlainClient } from '../../harness/migration/plain_client.ts';
import type { Bay } from './bay.ts';
import { becomeWhole, checkAfterEvent } from './checks.ts';
import { bucket, versionKey } from './client.ts';
import type { MinioPast } from './minio_past.ts';
import { namesOf, type Scene } from './scene.ts';
import type { Site } from './site.ts';
import { Violation } from './violation.ts';

/**
 * Ends the move as the manual says, and checks the store without MinIO's files.
 * @throws Violation
 */
export async function endMove(scene: Scene, past: MinioPast): Promise<void> {
  const { site, client, killer, log } = scene;
  log('--- the end of the move');
  killer.arm();
  client.startLoad();
  await migrate(scene, ['resume']);
  await killer.perhapsKillServer();
  await migrate(scene, ['finish', '-wait']);
  await client.stopLoad();
  // s3d itself, or a command that was killed, may have freed all. The command is then refused.
  await migrate(scene, ['free', '-all', '-yes'], () => baysOfMinio(site).length === 0);
  const left = baysOfMinio(site);
  if (left.length > 0) throw new Violation(`all is freed, but MinIO's files are on ${namesOf(left)}`);
  await checkAfterEvent(scene);
  await compareVersions(scene, past);
}

function baysOfMinio({ bays }: Site): Bay[] {
  return bays.filter(({ outside }) => ['.minio.sys', bucket].some((name) => existsSync(join(outside, name))));
}

/** A refusal may name something that passes, or that `health` has advice for. */
async function migrate(scene: Scene, words: readonly string[], isNeedless?: () => boolean): Promise<void> {
  const { site, operator, patienceMs } = scene;
  const endMs = performance.now() + patienceMs;
  while (!(await operator.type(site.first, ['admin', 'migrate', ...words]))) {
    if (isNeedless?.() === true) return;
    if (performance.now() > endMs) throw new Violation(`s3d admin migrate ${words.join(' ')} keeps failing`);
    await becomeWhole(scene);
  }
}

/** The ledger has judged the bytes. This compares the IDs, times and ETags, and the delete markers. */
async function compareVersions({ site, store, client }: Scene, past: MinioPast): Promise<void> {
  await using lister = new PlainClient({
    url: `http://${site.first.address}:${store.access.port}`,
    keys: store.access,
  });
  const listed = new Map((await lister.list(bucket)).map((one) => [versionKey(one.key, one.id), one]));
  for (const version of past.versions) {
    const name = versionKey(version.key, version.id);
    const isMarker = version.etag === '';
    if (!isMarker && client.ledger.hasChangedSince(past.isVersioned ? name : version.key, 0)) continue;
    if (!isDeepStrictEqual(listed.get(name), version))
      throw new Violation(`MinIO listed ${JSON.stringify(version)}, s3d ${JSON.stringify(listed.get(name))}`);
  }
}
