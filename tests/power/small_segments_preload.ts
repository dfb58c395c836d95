/** Preloaded module for a real `s3d` process. Its shard nodes fill and compact a segment after a few objects. */
import { ShardStore } from '../../shards/store/shard_store.ts';

const open = ShardStore.open.bind(ShardStore);
ShardStore.open = (options) => open({ ...options, log: { ...options.log, segmentSizeBytes: 2 * 1024 ** 2 } });
