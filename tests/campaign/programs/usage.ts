/** Measures what a store uses, from outside. */
import { glob, readdir, stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { completedUploads } from '../../../backend/engine/rows/upload_rows.ts';
import { isArchiveKey } from '../../../backend/state/archive_ids.ts';
import type { Table } from '../../../backend/state/global_state.ts';
import { scanPages } from '../../../backend/state/state_rows.ts';
import { unlessMissing } from '../../../base/system_errors.ts';
import { DatabaseClient } from '../../../s3db/client/client.ts';
import { ClientEndpoint } from '../../../s3db/client/client_endpoint.ts';
import { RestLink } from '../../../s3db/client/rest_link.ts';
import { loadConfig } from '../../../server/config/load.ts';
import { DatabaseAdmin } from '../../../server/database/database_admin.ts';
import { anonymousMemoryMiB } from '../../bench/process_memory.ts';
import type { Store } from './store.ts';

const MiB = 1024 ** 2;
const tables: readonly Table[] = [
  'buckets',
  'settings',
  'objects',
  'versions',
  'multipart',
  'parts',
  'state',
  'users',
];
/** s3d keeps the result of an upload for an hour, and looks for old ones every five minutes. */
const uploadResultMs = 70 * 60_000;

export interface Usage {
  readonly memoryMiB: number;
  readonly descriptors: number;
  readonly threads: number;
  /** Rows of the metadata, without the timed ones. */
  readonly rows: number;
  /** Rows that s3d keeps for a time that no setting shortens: its history, recent uploads, and the archive's files. */
  readonly timedRows: number;
  /** Space of the database replicas. */
  readonly replicasMiB: number;
  /** All other used space of the file systems, without the ballast files. Deleted files count while they are open. */
  readonly shardsMiB: number;
}

export async function measure(store: Store): Promise<Usage> {
  const { pid } = store.server;
  // These come first, because counting the rows opens connections.
  const process = {
    memoryMiB: await anonymousMemoryMiB(pid),
    descriptors: (await readdir(`/proc/${pid}/fd`)).length,
    threads: (await readdir(`/proc/${pid}/task`)).length,
  };
  const { timed = 0, ...others } = await countRows(store);
  const rows = Object.values(others).reduce((sum, count) => sum + count, 0);
  return { ...process, rows, timedRows: timed, ...(await measureDisks(store)) };
}

/** Returns the number of rows of each table, for `state` by the start of their keys, and of timed rows as `timed`. */
export async function countRows({ configFile }: Store): Promise<Record<string, number>> {
  await using stack = new AsyncDisposableStack();
  // Replicas move, so each count finds them again.
  const admin = stack.adopt(await DatabaseAdmin.open(await loadConfig(configFile)), (one) => one.close());
  const replicas = await admin.endpoints();
  const client = stack.adopt(
    DatabaseClient.over(replicas.map((options) => new RestLink(new ClientEndpoint(options)))),
    (one) => one.close(),
  );
  const counts: Record<string, number> = {};
  for (const table of tables) {
    const request = { table, prefix: new Uint8Array(), limit: 1000 };
    for await (const { items } of scanPages(client, request, { deadlineMs: 60_000 })) {
      for (const { key, value } of items) {
        const kind = kindOfRow(table, { key, value });
        counts[kind] = (counts[kind] ?? 0) + 1;
      }
    }
  }
  return counts;
}

function kindOfRow(table: Table, { key: bytes, value }: { key: Uint8Array; value: Uint8Array }): string {
  // The archive records its own files in the table of objects. `shardsMiB` has their space.
  if (table !== 'state') return isArchiveKey(table, bytes) ? 'timed' : table;
  const key = Buffer.from(bytes).toString('latin1');
  const isRecentUpload =
    key.startsWith('engine:upload-completed:') &&
    Date.now() - completedUploads.decode(value).lastModifiedMs < uploadResultMs;
  if (isRecentUpload || key.startsWith('history/')) return 'timed';
  return /^(?:engine:)?[a-z-]+/.exec(key)?.[0] ?? 'state';
}

async function measureDisks({ disks }: Store): Promise<Pick<Usage, 'replicasMiB' | 'shardsMiB'>> {
  let [used, ballast, replicas] = [0, 0, 0];
  for (const { path } of disks) {
    const { blocks, bfree, bsize } = await statfs(path);
    used += (blocks - bfree) * bsize;
    for await (const name of glob(['*/ballast', 'db*/**'], { cwd: path })) {
      // A running server removes files.
      const bytes = 512 * ((await unlessMissing(stat(join(path, name))))?.blocks ?? 0);
      if (name.endsWith('/ballast')) ballast += bytes;
      else replicas += bytes;
    }
  }
  return { replicasMiB: replicas / MiB, shardsMiB: (used - ballast - replicas) / MiB };
}
