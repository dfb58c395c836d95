import { expect, test } from 'vitest';
import { MoveRoom, type DiskRoom } from './minio_room.ts';

const gibibyte = 1024 ** 3;
const [narrow, wide] = [
  { data: 1, parity: 2 },
  { data: 2, parity: 1 },
];

/** Three disks of 100 GiB, which MinIO has filled to 90% with 2+1. */
function roomFor(gibibytes: number, fields: Partial<DiskRoom> = {}): MoveRoom {
  const disk = { freeBytes: 10 * gibibyte, nowBytes: 6 * gibibyte, freedBytes: 96 * gibibyte };
  const rooms = ['/a', '/b', '/c'].map((path) => ({ path, reserveBytes: gibibyte / 2, ...disk, ...fields }));
  const bucket = { name: 'all', objects: 1, versions: 1, unreadable: 0, bytes: gibibytes * gibibyte };
  return new MoveRoom([bucket], { rooms, disks: 3 });
}

test("a full volume fits only with MinIO's code", () => {
  expect([narrow, wide].map((code) => roomFor(180).fitsOnceFreed(code))).toEqual([false, true]);
  expect(roomFor(180).warnings(wide)).toEqual([expect.stringMatching(/too little for any.*-as-copied/)]);
  expect(roomFor(10).warnings(wide)).toEqual([]);
});

test("says how much is lacking if the copies don't fit in the place of MinIO's files", () => {
  expect(roomFor(200).warnings(wide)).toEqual([
    expect.stringMatching(/even without MinIO's files only for 192.* with the code 2\+1.* 4\.00 GiB more/),
  ]);
});

test('names the disks that have less than the reserve', () => {
  const [line] = roomFor(180, { freeBytes: 1024 ** 2, nowBytes: 0 }).warnings(wide);
  expect(line).toMatch(/keeps 512.* free on each disk, but \/a has 1.*nothing can be written/);
  const obstacles = [200, 300].map((mebibytes) =>
    roomFor(180, { freeBytes: mebibytes * 1024 ** 2 }).obstacle(),
  );
  expect(obstacles).toEqual([expect.stringMatching(/\/a has only 200.*metadata needs 256/), undefined]);
});
