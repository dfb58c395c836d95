import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Keyring } from '../../backend/content/encryption/keyring.ts';
import { decodeLocator, encodeLocator } from '../../backend/distributed/locator.ts';
import { repairRows } from '../../backend/distributed/transfer/repair_rows.ts';
import { retireOperation } from '../../backend/distributed/transfer/retired_rows.ts';
import { decodeContent, encodeContent, type ContentRow } from '../../backend/engine/rows/content_row.ts';
import { versionKey } from '../../backend/engine/rows/row_keys.ts';
import { encodeVersion } from '../../backend/engine/rows/version_row.ts';
import { ArchiveFiles } from '../../s3db/backup/archive/archive_files.ts';
import { baseName, partName, segmentName } from '../../s3db/backup/archive/catalog.ts';
import { DirectoryStore } from '../../s3db/backup/archive/directory_store.ts';
import { replayInto } from '../../s3db/backup/archive/replay.ts';
import { writeSegment } from '../../s3db/backup/archive/segments.ts';
import { writeOffline } from '../../s3db/cluster/offline_state.ts';
import { StateMachine } from '../../s3db/state/state_machine.ts';
import { encodeSnapshot } from '../../s3db/state/state_snapshot.ts';
import { ShardDamagedError } from '../../shards/errors.ts';
import type { ShardStorage } from '../../shards/shard_storage.ts';
import { alice } from '../../tests/contract/requests.ts';
import { checkContent, type Unreadable } from './check_content.ts';
import { surveyArchive } from './survey_archive.ts';

let folder: string;
let state: StateMachine;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 's3d-offline-'));
  state = await StateMachine.open(join(folder, 'state'));
});
afterEach(async () => {
  await state.close();
  await rm(folder, { recursive: true });
});

const base = (index: number) => ({ chain: 1, index, timeMs: index * 10 });
const segment = (last: number) => ({ chain: 1, after: last - 1, last, untilMs: last * 10 });

test.each([
  ['its last segment', segmentName(segment(6)), 5],
  ['a segment before the last', segmentName(segment(5)), 4],
  ['its newest snapshot', partName(base(3), 0), 6],
  ['a segment before that snapshot', segmentName(segment(2)), 6],
])('an archive with damage in %s gives all that can be replayed', async (_, damaged, lastIndex) => {
  const store = new DirectoryStore(folder);
  const files = new ArchiveFiles(store, 'store');
  files.checkDatabase('A');
  for (const index of [1, 3]) {
    const meta = { index, term: 1, configuration: { voters: [1n], learners: [], removed: [] } };
    await files.write(
      partName(base(index), 0),
      await buffer(encodeSnapshot({ meta, logTimeMs: 0 }, Readable.from([]))),
    );
    await files.write(baseName(base(index)), Uint8Array.of(1));
  }
  for (const index of [2, 3, 4, 5, 6]) {
    await writeSegment(files, {
      head: { ...segment(index), lastEntry: { term: 1 }, nextMs: 0, proposedMs: 0 },
      entries: [{ index, term: 1, type: 'config', data: new Uint8Array(), timeMs: index * 10 + 1 }],
    });
  }
  await writeFile(join(folder, damaged), 'torn');
  const survey = await surveyArchive(store, {
    storeId: 'store',
    request: { to: 'latest' },
    isExternal: true,
    warn: () => undefined,
  });
  expect(survey).toMatchObject({ lastIndex, endMs: 60 });
  await replayInto(state, survey);
  expect(state.applied.index).toBe(lastIndex);
});

const contentId = Buffer.alloc(32, 7);

/** Checks one object whose shards belong on the nodes 1 and 2. Only node 3 is there, with the first shard. */
async function check(
  fields: Partial<ContentRow>,
  keyring: Pick<Keyring, 'has'> = { has: () => false },
): Promise<Unreadable[]> {
  const size = { contentId, sizeBytes: 10, blockSizeBytes: 10 };
  const locator = encodeLocator({ ...size, data: 1, parity: 1, layout: 0, placement: [1, 2] });
  const version = {
    ...size,
    bucketId: contentId,
    versionId: 'v1',
    mtimeMs: 1,
    etag: '',
    owner: alice,
    storageClass: 'STANDARD',
  };
  await writeOffline(state, [
    {
      type: 'put',
      table: 'objects',
      key: contentId,
      value: encodeContent({ sizeBytes: 10, locator, ...fields }),
    },
    {
      type: 'put',
      table: 'versions',
      key: versionKey('data', { key: 'a\0ä', mtimeMs: 1 }),
      value: encodeVersion(version),
    },
  ]);
  const scan: ShardStorage['scan'] = async ({ startAfter }) =>
    startAfter ? [] : [{ ...size, index: 0, epoch: 1n }];
  const get: ShardStorage['get'] = (shard) => Promise.reject(new ShardDamagedError(shard, 'wrong checksum'));
  const named: Unreadable[] = [];
  await checkContent(state, {
    freed: { warnings: [], lackOf: () => undefined },
    nodes: [{ id: 3, storage: { scan, get } as ShardStorage }],
    keyring,
    readsShards: false,
    onUnreadable: async (versions) => void named.push(...versions),
    onProgress: () => undefined,
  });
  return named;
}

test('the old copy of a moved shard is used, and no longer waits for deletion', async () => {
  const retired = retireOperation({ contentId, index: 0, node: 3 }, { retiredMs: 1, epoch: 1n });
  await writeOffline(state, [retired]);
  expect(await check({})).toEqual([]);
  expect(decodeLocator(decodeContent((await state.get('objects', contentId))!).locator!).placement).toEqual([
    3, 2,
  ]);
  expect(await state.get('state', retired.key)).toBeUndefined();
});

test('a shard that waits for repair counts only if it can be read', async () => {
  await writeOffline(state, [
    repairRows.at(Buffer.of(0), contentId).put({ locator: contentId, missing: [0] }),
  ]);
  expect(await check({})).toMatchObject([{ reason: '0 of the 1 shards that it needs were found' }]);
});

test('a version whose encryption key is missing is named', async () => {
  const key = { wrapped: contentId, under: { id: 'main', fingerprint: contentId } };
  expect(await check({ sealed: { frameBytes: 10, storedBytes: 10, key } })).toEqual([
    { bucket: 'data', key: 'a\0ä', version_id: 'v1', reason: "the encryption key 'main' is missing" },
  ]);
});

test.each([
  ['known', 0],
  ['other', 1],
])(
  'a version under the key %s in Vault is missing only if the key file does not name it',
  async (name, count) => {
    const vault = '[vault]\naddress = "https://vault.example.com"\ntoken_file = "/token"';
    const keyring = Keyring.parse(
      `active = "main"\n[[keys]]\nid = "main"\nkey = "vault:known"\n${vault}`,
      'keys',
    );
    const wrapped = Buffer.from(`${name}:vault:v1:${'A'.repeat(80)}`);
    const key = { wrapped, under: { id: 'main', fingerprint: contentId } };
    expect(await check({ sealed: { frameBytes: 10, storedBytes: 10, key } }, keyring)).toHaveLength(count);
  },
);
