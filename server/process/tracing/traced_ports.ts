/** Spans for the steps of a request that may not cross the transport, which makes the spans of all others. */
import { inSpan } from '../../../base/tracing.ts';
import type { Database } from '../../../s3db/database.ts';
import type { ShardStorage } from '../../../shards/shard_storage.ts';

/** Adds a span to each call, which includes its retries. The database may be remote, in this process, or PostgreSQL. */
export function tracedDatabase(database: Database): Database {
  return {
    get: (...args) => inSpan({ name: 'metadata.get' }, () => database.get(...args)),
    scan: (...args) => inSpan({ name: 'metadata.scan' }, () => database.scan(...args)),
    batch: (...args) => inSpan({ name: 'metadata.batch' }, () => database.batch(...args)),
    timeMs: () => database.timeMs(),
    close: () => database.close(),
  };
}

/** Adds spans to the writes and reads of a shard node in this process. That of a read ends when its body can be read. */
export function tracedStorage(storage: ShardStorage, nodeId: number): ShardStorage {
  const attributes = { 's3d.server': `node-${nodeId}` };
  return {
    put: (...args) => inSpan({ name: 'shard.put', attributes }, () => storage.put(...args)),
    get: (...args) => inSpan({ name: 'shard.get', attributes }, () => storage.get(...args)),
    stat: (...args) => storage.stat(...args),
    delete: (...args) => storage.delete(...args),
    scan: (...args) => storage.scan(...args),
    scanRecent: (...args) => storage.scanRecent(...args),
    usage: () => storage.usage(),
    mark: (...args) => storage.mark(...args),
    background: storage.background,
  };
}
