/** ISA-L gives the same bytes as the portable kernels. */
import { randomBytes } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { crc32, crc32c } from '@node-rs/crc32';
import * as aws from '@aws-sdk/client-s3';
import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { Crc64Nvme } from '../../backend/content/checksums/crc64nvme.ts';
import { CodecFactory } from '../../backend/distributed/erasure/codec_factory.ts';
import { minIsalBytes, openIsal, type Isal } from '../../base/runtime/isal.ts';
import { fetchIsal } from '../../packaging/binary/isal.ts';
import { Site } from '../harness/replication/site.ts';
import { s3dOutput } from '../harness/run_s3d.ts';

let folder: string;
let path: string;
let isal: Isal;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 's3d-isal-'));
  ({ path } = fetchIsal(process.arch === 'arm64' ? 'arm64' : 'x64', join(folder, 'isal')));
  isal = openIsal(path);
});
afterAll(() => rm(folder, { recursive: true }));

const content = randomBytes(300_000);

test('its CRCs continue those of the portable kernels, at any address', async () => {
  const crc64 = await Crc64Nvme.load();
  await fc.assert(
    fc.property(fc.nat(70), fc.nat(minIsalBytes - 1), fc.nat(200_000), (at, firstBytes, restBytes) => {
      const [first, rest] = [
        content.subarray(at, at + firstBytes),
        content.subarray(at + firstBytes).subarray(0, restBytes),
      ];
      expect(isal.crc32(rest, crc32(first))).toBe(crc32(rest, crc32(first)));
      expect(isal.crc32c(rest, crc32c(first))).toBe(crc32c(rest, crc32c(first)));
      // Short pieces go to the portable kernel even if the system has ISA-L.
      let expected = crc64.update(0n, first);
      for (let done = 0; done < rest.length; done += 4000)
        expected = crc64.update(expected, rest.subarray(done, done + 4000));
      expect(isal.crc64nvme?.(rest, crc64.update(0n, first))).toBe(expected);
    }),
  );
});

test.each([
  [1, 1],
  [3, 2],
  [8, 4],
  [3, 9],
  [17, 7],
  [100, 28],
])('it encodes and decodes %i+%i as the WebAssembly kernel does, from any pieces', async (data, parity) => {
  const multiply = vi.spyOn(isal, 'multiply').mockClear();
  const [ours, portable] = await Promise.all(
    [isal, undefined].map(async (one) =>
      (await CodecFactory.open(undefined, { isal: one })).codec({ data, parity }),
    ),
  );
  const cases = fc.record({
    lengthBytes: fc.integer({ min: minIsalBytes - 100, max: 200_000 }),
    lackBytes: fc.constantFrom(0, 0, 1, 5000),
    cuts: fc.array(fc.constantFrom(0, 1, 63, 4096, 20_001), { minLength: 1, maxLength: 5 }),
    lost: fc.uniqueArray(fc.nat(data + parity - 1), { minLength: 1, maxLength: parity }),
  });
  await fc.assert(
    fc.property(cases, ({ lengthBytes, lackBytes, cuts, lost }) => {
      const cut = (block: Uint8Array, i: number) => [
        block.subarray(0, cuts[i % cuts.length]),
        block.subarray(cuts[i % cuts.length]),
      ];
      const blocks = Array.from({ length: data }, (_, i) =>
        content.subarray(i, i + lengthBytes - (i === data - 1 ? lackBytes : 0)),
      );
      const parities = ours!.encode(blocks.map(cut), lengthBytes);
      expect(
        Buffer.concat(parities).equals(Buffer.concat(portable!.encode(blocks.map(cut), lengthBytes))),
      ).toBe(true);
      const all = [...blocks, ...parities];
      const present = all.map((block, i) => (lost.includes(i) ? undefined : cut(block, i)));
      const rebuilt = ours!.reconstruct(present, { wanted: lost, lengthBytes });
      expect(
        Buffer.concat(rebuilt).equals(Buffer.concat(lost.map((i) => Buffer.concat([all[i]!], lengthBytes)))),
      ).toBe(true);
    }),
    { numRuns: 15 },
  );
  expect(multiply).toHaveBeenCalled();
});

test('it gets no block whose memory is gone', () => {
  const tables = isal.tablesOf({ rows: 1, cells: Uint8Array.of(1) });
  expect(() => isal.multiply(tables, [new Uint8Array(0)], [Buffer.alloc(4096)])).toThrow(RangeError);
});

test("a store that was written with the system's library is read without it, and without a disk", async () => {
  vi.stubEnv('LD_LIBRARY_PATH', dirname(path));
  expect(JSON.parse(await s3dOutput(['version', '-json']))).toMatchObject({ has_isal: true });
  await using site = await Site.open({ nodes: 3, databases: 1, rs: { data: 2, parity: 1 } });
  const [name, body] = [{ Bucket: 'photos', Key: 'large' }, randomBytes(9_000_001)];
  await site.s3.send(new aws.CreateBucketCommand(name));
  await site.s3.send(new aws.PutObjectCommand({ ...name, Body: body, ChecksumAlgorithm: 'CRC32C' }));
  await site.stop();
  vi.stubEnv('S3D_NATIVE', 'off');
  await rm(join(site.config.basePath, 'shards/node-0'), { recursive: true });
  await site.start();
  vi.unstubAllEnvs();
  const { Body } = await site.s3.send(new aws.GetObjectCommand(name));
  expect(body.equals(await Body!.transformToByteArray())).toBe(true);
});
