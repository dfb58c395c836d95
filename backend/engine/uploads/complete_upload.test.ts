import { expect, it } from 'vitest';
import { dialects } from '../../../base/dialect/dialect.ts';
import { Checksums } from '../../content/checksums/checksums.ts';
import { assemble } from './complete_upload.ts';

it('an object can have 10,000 parts of 5 GiB', async () => {
  const row = { sizeBytes: 5 * 1024 ** 3, md5: new Uint8Array(16), checksum: new Uint8Array(8) };
  const upload = { row: { checksum: { algorithm: 'CRC64NVME', type: 'FULL_OBJECT' } } };
  const parts = Array.from({ length: 10_000 }, () => ({ row }));
  const object = assemble(
    { checksums: await Checksums.load(), maxObjectBytes: () => Infinity, dialect: () => dialects.aws },
    {
      request: {},
      upload,
      parts,
    } as never,
  );
  expect(object.sizeBytes / 1024 ** 4).toBeCloseTo(48.8, 1);
});
