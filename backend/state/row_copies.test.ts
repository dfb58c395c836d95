import * as fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import { encodeKey } from '../../s3db/tables/level_tables.ts';
import { RowChanges } from '../../s3db/tables/row_changes.ts';
import { RowCopies, type RowReader } from './row_copies.ts';

const key = Buffer.from('key');

function openCopies(state: RowReader, changes: RowChanges): (name?: string) => Promise<number | undefined> {
  const copies = new RowCopies<number | undefined>(state, {
    changes: new RowChanges(changes.memory),
    limitBytes: 16_384,
  });
  const read = async (rows: RowReader): Promise<number | undefined> => (await rows.get('objects', key))?.[0];
  return async (name = 'name') => (copies.get(name) ?? (await copies.load(name, { read }))).value;
}

test('a row, or its absence, is read once while it is unchanged, copies are allowed, and there is room', async () => {
  const changes = new RowChanges();
  const get = vi.fn<RowReader['get']>(async () => undefined);
  const read = openCopies({ get }, changes);
  const readsOfTwo = async (): Promise<number> => {
    get.mockClear();
    await read();
    await read();
    return get.mock.calls.length;
  };
  expect(await readsOfTwo()).toBe(2);
  changes.allowCopies();
  expect(await readsOfTwo()).toBe(1);
  changes.committed([{ key: encodeKey('versions', key) }]);
  expect(await readsOfTwo()).toBe(0);
  changes.committed([{ key: encodeKey('objects', key) }]);
  expect(await readsOfTwo()).toBe(1);
  for (let other = 0; other < 30; other++) await read(`${other}`);
  expect(await readsOfTwo()).toBe(1);
});

test('no thread reads an older value than anybody has seen, in any order of events', async () => {
  const kinds = fc.array(fc.constantFrom('raft', 'level', 'outside'), { minLength: 1, maxLength: 5 });
  await fc.assert(
    fc.property(fc.scheduler(), kinds, async (scheduler, writes) => {
      const changes = new RowChanges();
      changes.allowCopies();
      const pause = (): Promise<void> => scheduler.schedule(Promise.resolve());
      // A value may have been seen as soon as a linearizable read can return it.
      let stored = 0;
      const store = async (): Promise<void> => {
        await pause();
        stored++;
        await pause();
      };
      const get = async (): Promise<Uint8Array> => {
        await pause();
        const bytes = Uint8Array.of(stored);
        await pause();
        return bytes;
      };
      const write = async (): Promise<void> => {
        for (const kind of writes) {
          await pause();
          if (kind === 'level') await changes.during([{ type: 'delete', table: 'objects', key }], store);
          else if (kind === 'raft') {
            stored++;
            changes.committed([{ key: encodeKey('objects', key) }]);
          } else {
            changes.forbidCopies();
            await store();
            changes.allowCopies();
          }
        }
      };
      const stale: number[] = [];
      const readOften = async (read: () => Promise<number | undefined>): Promise<void> => {
        for (let count = 0; count < 8; count++) {
          await pause();
          const least = stored;
          if (((await read()) ?? -1) < least) stale.push(least);
        }
      };
      const [one, other] = [openCopies({ get }, changes), openCopies({ get }, changes)];
      await scheduler.waitFor(Promise.all([write(), ...[one, one, other].map(readOften)]));
      expect(stale).toEqual([]);
    }),
  );
});
