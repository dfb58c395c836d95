import { undoMutants } from './undo_mutants.ts';

/** A bug that is inserted by replacing source text. `find` must occur exactly once in the file. */
export interface Mutant {
  readonly name: string;
  /** Description of the wrong behaviour. */
  readonly bug: string;
  /** Path relative to the project. */
  readonly file: string;
  readonly find: string;
  readonly replace: string;
  /** The histories that reveal the bug, or the test file that must fail with it. */
  readonly only: 'log' | 'store' | `${string}.test.ts`;
}

const awaitAppend = `const [position] = await this.#log.append([record], { essential: true });`;

export const mutants: readonly Mutant[] = [
  {
    name: 'acknowledged before fdatasync',
    bug: 'A group counts as durable once it is written.',
    file: 'wal/log.ts',
    find: `await file.writeDurably(encoded.pieces, segment.sizeBytes);`,
    replace: `await file.write(encoded.pieces, segment.sizeBytes);`,
    only: 'log',
  },
  {
    name: 'a failed fdatasync is passed over',
    bug: 'The log goes on after an fdatasync that failed and dropped its pages.',
    file: 'wal/log.ts',
    find: `await file.writeDurably(encoded.pieces, segment.sizeBytes);`,
    replace: `await file.write(encoded.pieces, segment.sizeBytes).then(() => file.dataSync().catch(() => undefined));`,
    only: 'log',
  },
  {
    name: 'a group with one deferred append is not synced',
    bug: 'An append is acknowledged without a sync, because another one of its group needs none.',
    file: 'wal/log.ts',
    find: `group.every((append) => append.defersSync)`,
    replace: `group.some((append) => append.defersSync)`,
    only: 'log',
  },
  {
    name: 'a write counts as durable',
    bug: 'Records say that the unsynced ones before them are durable, so a torn write passes for damage.',
    file: 'wal/log.ts',
    find: `durable: this.#end,`,
    replace: `durable: { segment: segment.id, offset: segment.sizeBytes },`,
    only: 'log',
  },
  {
    name: 'a synced write leaves earlier ones behind',
    bug: 'A close record is written with O_DSYNC, which does not cover the blocks before it.',
    file: 'wal/log.ts',
    find: `!defersSync && this.#unsyncedBytes === 0;`,
    replace: `!defersSync;`,
    only: 'store',
  },
  {
    name: 'no anchor after a long sync',
    bug: 'Damage in the blocks of the last shard passes for a torn tail.',
    file: 'wal/log.ts',
    find: `if (needsProof) `,
    replace: `if (false) `,
    only: 'wal/deferred_sync.test.ts',
  },
  {
    name: 'the log is compacted before the state is durable',
    bug: 'Entries that the state only holds in memory leave the log.',
    file: 's3db/driver/driver.ts',
    find: `      await this.#options.state.flush?.();\n`,
    replace: ``,
    only: 's3db/driver/held_state.integration.test.ts',
  },
  {
    name: 'a new segment is not in its directory',
    bug: 'The directory is not synced after a segment was created.',
    file: 'wal/active_segment.ts',
    find: `    await file.dataSync();
    await fileSystem.syncDirectory(directory);
  } catch`,
    replace: `    await file.dataSync();
  } catch`,
    only: 'log',
  },
  {
    name: 'a failed creation uses up its number',
    bug: 'A segment whose creation found no space comes back empty in front of the one that was made instead.',
    file: 'wal/log.ts',
    find: `    const id = this.#nextSegment;
    const created`,
    replace: `    const id = this.#nextSegment++;
    const created`,
    only: 'log',
  },
  {
    name: 'a group that found no space stays',
    bug: 'What was written of a group that found no space is not cut off.',
    file: 'wal/log.ts',
    find: `      await trim(this.#active);
      throw`,
    replace: `      throw`,
    only: 'log',
  },
  {
    name: 'zeros stay after a seal',
    bug: 'A segment is sealed with the zeros that were written ahead, which then count as damage.',
    file: 'wal/log.ts',
    find: `would be damage.
      if (this.#active.allocatedBytes !== undefined) await trim(this.#active);`,
    replace: `would be damage.`,
    only: 'log',
  },
  {
    name: 'zeros overwrite records',
    bug: 'After a large group has passed the zeros, the next zeros begin where the old ones ended.',
    file: 'wal/active_segment.ts',
    find: `Math.max(segment.sizeBytes, allocatedBytes)`,
    replace: `allocatedBytes || segment.sizeBytes`,
    only: 'log',
  },
  {
    name: 'no seal',
    bug: 'A segment is left without the record that says that nothing follows.',
    file: 'wal/log.ts',
    find: `await this.#commit([prepareInternal(SEAL_PAYLOAD)]);`,
    replace: ``,
    only: 'log',
  },
  {
    name: 'durable too early',
    bug: 'Records name the end of their own group as what was durable before it.',
    file: 'wal/log.ts',
    find: `durable: this.#end,`,
    replace: `durable: { segment: segment.id, offset: segment.sizeBytes + 200 },`,
    only: 'log',
  },
  {
    name: 'the tail is not written again',
    bug: 'Recovery counts what it can read as durable; after a failed fdatasync only the page cache has it.',
    file: 'wal/recovery.ts',
    find: `await file.write([piece.subarray(0, count)], at);`,
    replace: ``,
    only: 'log',
  },
  {
    name: 'recovery does not sync',
    bug: 'What recovery kept is reported before it is durable.',
    file: 'wal/recovery.ts',
    find: `const rewrittenBytes = await rewrite(file, { from: Math.min(rewriteFrom, end), to: end });
  await file.dataSync();`,
    replace: `const rewrittenBytes = await rewrite(file, { from: Math.min(rewriteFrom, end), to: end });`,
    only: 'log',
  },
  {
    name: 'put acknowledged before its close',
    bug: 'A put resolves once its close is queued.',
    file: 'shards/store/shard_store.ts',
    find: `await this.#applied(async () => {
        const positions`,
    replace: `void this.#applied(async () => {
        const positions`,
    only: 'store',
  },
  {
    name: 'delete acknowledged before its tombstone',
    bug: 'A delete resolves once its tombstone is queued.',
    file: 'shards/store/shard_store.ts',
    find: `    await this.#applied(async () => {
      const record = { type: RECORD_TOMBSTONE, key: shardKey, payload: encodeTombstone(order) };
      ${awaitAppend}`,
    replace: `    void this.#applied(async () => {
      const record = { type: RECORD_TOMBSTONE, key: shardKey, payload: encodeTombstone(order) };
      ${awaitAppend}`,
    only: 'store',
  },
  {
    name: 'checkpoint ahead of the index',
    bug: 'The index claims the log up to its end, also what it has not been told of yet.',
    file: 'shards/store/shard_store.ts',
    find: `if (before(point, least)) least = point;`,
    replace: `if (before(point, least)) least = this.#log.end;`,
    only: 'store',
  },
  {
    name: 'deletion forgotten too early',
    bug: 'Compaction leaves a tombstone behind that still covers a close in another segment.',
    file: 'shards/store/compaction.ts',
    find: `entry.ghosts.some((ghost) => ghost !== segment)`,
    replace: `entry.ghosts.some((ghost) => ghost < 0)`,
    only: 'store',
  },
  {
    name: 'ghosts forgotten before the unlink',
    bug: 'Tombstones lose their reason before the segment that they cover is gone.',
    file: 'shards/store/compaction.ts',
    find: `  index.noteDrop(segment);
  await source.checkpoint();
  await log.dropSegment(segment);
  for (const name of closes) index.forgetGhost(Buffer.from(name, 'latin1'), segment);`,
    replace: `  index.noteDrop(segment);
  for (const name of closes) index.forgetGhost(Buffer.from(name, 'latin1'), segment);
  await source.checkpoint();
  await log.dropSegment(segment);`,
    only: 'store',
  },
  {
    name: 'the last word counts',
    bug: 'The index believes what it is told last instead of what has the highest order.',
    file: 'shards/store/shard_index.ts',
    find: `const difference = current === undefined ? 1 : compare(event, current);`,
    replace: `const difference = current === undefined ? 1 : compare(event, current) || 1 ? 1 : 0;`,
    only: 'store',
  },
  {
    name: 'ghosts in lost segments are kept',
    bug: 'An open after a crash between unlink and the next checkpoint does not forget what lay there.',
    file: 'shards/store/shard_index.ts',
    find: `if (!this.#log.has(segment)) await this.forgetAllGhosts(segment, signal);`,
    replace: ``,
    only: 'store',
  },
  {
    name: 'a summary lacks its last chunk',
    bug: 'A summary counts as complete without the records that were still in memory.',
    file: 'wal/summaries.ts',
    find: `if (isComplete) this.#queueChunk(draft);`,
    replace: `if (isComplete) draft.usedBytes = 0;`,
    only: 'store',
  },
  {
    name: 'a summary begins in the middle',
    bug: 'The summary of a segment lacks the records from before the last start.',
    file: 'wal/log.ts',
    find: `if (this.#end.offset === SEGMENT_HEADER_BYTES) this.#summaries`,
    replace: `this.#summaries`,
    only: 'store',
  },
  {
    name: 'the log goes on after a full disk',
    bug: 'What follows entries that found no space is stored, so that the log has a gap.',
    file: 'wal/log.ts',
    find: `if (next.inOrder && this.#orderBrokenBy !== undefined) {`,
    replace: `if (next.inOrder && this.#orderBrokenBy !== undefined && false) {`,
    only: 's3db/driver/raft_storage.test.ts',
  },
  {
    name: 'a segment is dropped twice',
    bug: 'The compaction of the log and the installation of a snapshot drop the same segments.',
    file: 's3db/driver/raft_storage.ts',
    find: `      await before;
      for (const id of segments) {
        if (!this.#log.segments.some((segment) => segment.id === id)) continue;`,
    replace: `      for (const id of segments) {`,
    only: 's3db/driver/raft_storage.test.ts',
  },
  {
    name: 'a follower needs snapshot after snapshot',
    bug: 'The log is compacted although a follower that installs a snapshot needs the entries after it.',
    file: 's3db/driver/driver.ts',
    find: `(one.live || one.installing)`,
    replace: `one.live`,
    only: 'tests/sim/stored/stored.test.ts',
  },
  {
    name: 'a write does not wait for older reads',
    bug: 'LevelDB moves rows to a table while a read holds a snapshot from before they were written, and keeps two versions.',
    file: 'base/level/level_store.ts',
    find: `if (await this.#memory.mayMove()) await Promise.allSettled(this.#olderReads);`,
    replace: `await this.#memory.mayMove();`,
    only: 'base/level/level_store.integration.test.ts',
  },
  {
    name: 'an iterator keeps its snapshot',
    bug: 'LevelDB keeps two versions of each row that is rewritten during a backup.',
    file: 'base/level/level_store.ts',
    find: `void snapshot.close();`,
    replace: ``,
    only: 'base/level/level_store.integration.test.ts',
  },
  {
    name: 'shard nodes forget which metadata they served',
    bug: 'Metadata that is new or an older copy deletes what it does not name.',
    file: 'backend/state/lineage.ts',
    find: `const strangers = looks.filter((look) => relationOf(found.row, look) === 'stranger');`,
    replace: `for (const look of looks) await look.store.mark({ from: look.mark, to: { lineage: found.row.lineage, point: 0 } });
      const strangers: Look[] = [];`,
    only: 'backend/distributed/audit/orphan_audit.test.ts',
  },
  {
    name: 'metadata without a sync',
    bug: 'The filesystem backend acknowledges metadata that is only in the page cache.',
    file: 's3db/tables/batch_round.ts',
    find: `{ sync: options.sync ?? true }`,
    replace: `{ sync: false }`,
    only: 'backend/filesystem/power_loss.test.ts',
  },
  {
    name: 'served files without a sync',
    bug: 'An object of a served directory is acknowledged before its file is durable.',
    file: 'backend/filesystem/served_directory/staging.ts',
    find: `await file.datasync();`,
    replace: ``,
    only: 'backend/filesystem/power_loss.test.ts',
  },
  {
    name: 'applied entries without a sync',
    bug: 'A replica counts entries as applied that are only in the page cache.',
    file: 's3db/state/held_writes.ts',
    find: `this.level.batch(operations, { sync: true });`,
    replace: `this.level.batch(operations, { sync: false });`,
    only: 's3db/state/power_loss.test.ts',
  },
  {
    name: 'held entries without a sync',
    bug: 'The log is compacted while the entries that the state held are only in the page cache.',
    file: 's3db/state/held_writes.ts',
    find: `[...written.values()], { sync: true }`,
    replace: `[...written.values()], { sync: false }`,
    only: 's3db/state/power_loss.test.ts',
  },
  {
    name: 'a broken connection means not applied',
    bug: 'The client reports a write as never applied although it was sent.',
    file: 's3db/client/client.ts',
    find: `const mayBeApplied = !(error instanceof NotSentError);`,
    replace: `const mayBeApplied = false;`,
    only: 's3db/client/client.test.ts',
  },
  {
    name: 'a broken forward means not applied',
    bug: 'A replica reports a write as never applied although it was sent to the leader.',
    file: 's3db/replica/replica.ts',
    find: `if (!(error instanceof NotLeaderError)) mayBeApplied = true;`,
    replace: ``,
    only: 's3db/replica/replica.test.ts',
  },
  {
    name: 'the next version may change',
    bug: 'The removal of a version brings back one that was removed at the same time.',
    file: 'backend/engine/versions/remove_version.ts',
    find: `[...conditions, rowUnchanged('versions', next.key, next)]`,
    replace: `conditions`,
    only: 'backend/engine/batch_conditions.test.ts',
  },
  {
    name: 'a moved shard is deleted where it came back',
    bug: 'The deletion of an old copy hits the shard that was stored in its place since.',
    file: 'backend/distributed/audit/retired_sweep.ts',
    find: `node.storage.delete(key, { epoch })`,
    replace: `node.storage.delete(key)`,
    only: 'backend/distributed/audit/retired_sweep.test.ts',
  },
  {
    name: 'a shard in use counts as an old copy',
    bug: 'A shard is deleted although the metadata places it on the node.',
    file: 'backend/distributed/audit/retired_sweep.ts',
    find: `if (isNamed)`,
    replace: `if (isNamed && !node)`,
    only: 'backend/distributed/audit/retired_sweep.test.ts',
  },
  {
    name: 'removals on a node that served other metadata',
    bug: 'A node deletes shards that the metadata which it served before may need.',
    file: 'backend/distributed/audit/removal_queue.ts',
    find: ` || !(await lineage.confirms(node))`,
    replace: ``,
    only: 'backend/distributed/audit/removal_queue.test.ts',
  },
  {
    name: 'the first members overwrite a change',
    bug: 'A process that found no members writes those of its configuration over newer ones.',
    file: 'backend/distributed/members/member_registry.ts',
    find: `conditions: [essential, { table: 'state', key: membersKey, exists: false }],`,
    replace: `conditions: [essential],`,
    only: 'backend/distributed/members/members.test.ts',
  },
  {
    name: 'a scan forgets who asked for it',
    bug: 'The progress of a process without the lease overwrites a request that another one took.',
    file: 'backend/distributed/repair/repair_scanner.ts',
    find: `conditions: [essential, unchanged(cursorRow.key, row)],`,
    replace: `conditions: [essential],`,
    only: 'backend/distributed/repair/repair_scanner.test.ts',
  },
  {
    name: 'lifecycle rules act on what has changed',
    bug: 'An object that was written after the rules were evaluated is deleted.',
    file: 'backend/engine/lifecycle/lifecycle_actions.ts',
    find: `...change.conditions,`,
    replace: ``,
    only: 'backend/engine/lifecycle/lifecycle_actions.test.ts',
  },
  {
    name: 'a completed upload is aborted',
    bug: 'An abort frees the parts of an object.',
    file: 'backend/engine/uploads/find_upload.ts',
    find: `{ table: 'multipart', key: target.upload.key, equals: target.upload.bytes },`,
    replace: ``,
    only: 'backend/engine/lifecycle/lifecycle_actions.test.ts',
  },
  {
    name: 'parts in use are freed',
    bug: 'The cleanup after an upload frees the parts of its object.',
    file: 'backend/engine/garbage/garbage_uploads.ts',
    find: `taken.has(nameOf(part.row.contentId)) ? [] : [`,
    replace: `taken.has('') ? [] : [`,
    only: 'backend/engine/garbage/garbage_uploads.test.ts',
  },
  {
    name: 'a quarantine without a sync',
    bug: 'A power loss takes the data of a damaged replica.',
    file: 's3db/replica/set_aside.ts',
    find: `await syncDirectory(aside);
    const minted`,
    replace: `const minted`,
    only: 's3db/replica/set_aside.test.ts',
  },
  {
    name: 'a rebuilt Level without a sync',
    bug: 'A power loss takes the files of the new Level after the old one was removed.',
    file: 'base/level/level_rebuild.ts',
    find: `await syncDirectory(copy);`,
    replace: ``,
    only: 'base/level/power_loss.test.ts',
  },
  {
    name: 'a rebuilt Level is not in its place',
    bug: 'A power loss leaves the old Level in its place, whose files were removed.',
    file: 'base/level/level_rebuild.ts',
    find: `await syncDirectory(parent);`,
    replace: ``,
    only: 'base/level/power_loss.test.ts',
  },
  ...undoMutants,
];
