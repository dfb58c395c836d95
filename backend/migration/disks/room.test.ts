import { tmpdir } from 'node:os';
import { expect, test } from 'vitest';
import { NoRoomError, Room, roomBytes } from './room.ts';

test('counts a file system once, and leaves its reserve and the parity', async () => {
  const measure = async (): Promise<{ freeBytes: number; sizeBytes: number }> => ({
    freeBytes: 700,
    sizeBytes: 1000,
  });
  const folder = tmpdir();
  expect(await roomBytes({ folders: [folder, folder, folder], overhead: 1.5 }, measure)).toBe(400);
  // The folder of another host takes half of the shards.
  expect(await roomBytes({ folders: [folder, `${folder}/absent/disk`], overhead: 1.5 }, measure)).toBe(800);
});

test('counts the copies that a measurement has not seen', async () => {
  const room = new Room(async () => () => 100);
  const amount = { versions: 0, bytes: 60 };
  using _first = await room.take(amount);
  await expect(room.take(amount)).rejects.toThrow(NoRoomError);
});
