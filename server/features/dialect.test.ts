import { expect, test } from 'vitest';
import { diskStore } from '../../backend/migration/disks/rows.ts';
import { changeDialect } from '../../backend/state/dialect_row.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { dialect } from './dialect.ts';

test('health suggests the dialect to a store that came from MinIO, until an operator has chosen one', async () => {
  const state = new MemoryState();
  const suggestions = () => dialect.suggestions?.({ engine: { state } } as never)();
  expect(await suggestions()).toEqual([]);
  await diskStore.write(state, { usedMs: 1, notes: [], isFreed: true });
  expect(JSON.stringify(await suggestions())).toContain('s3d admin dialect set minio');
  await changeDialect(state, { name: 'aws', changedMs: 1 });
  expect(await suggestions()).toEqual([]);
});
