import { expect, test } from 'vitest';
import { thisMachine } from './machine.ts';

test("a pod's requests lower what the machine offers, but not below 512 MiB", () => {
  expect(thisMachine({ S3D_CORES: '1', S3D_MEMORY_BYTES: '600000000' })).toMatchObject({
    cores: 1,
    limitBytes: 6e8,
  });
  expect(thisMachine({ S3D_MEMORY_BYTES: '1' }).limitBytes).toBe(2 ** 29);
  for (const value of ['', '0', String(2 ** 50)])
    expect(thisMachine({ S3D_CORES: value, S3D_MEMORY_BYTES: value })).toEqual(thisMachine({}));
});

test('a unit is refused', () => {
  expect(() => thisMachine({ S3D_MEMORY_BYTES: '1Gi' })).toThrow('S3D_MEMORY_BYTES must be a whole number');
});
