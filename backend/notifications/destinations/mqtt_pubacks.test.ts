import { expect, test } from 'vitest';
import { pubackMender } from './mqtt_pubacks.ts';

test.each([1, 3, 1000])('only the reason code of a PUBACK is changed, in chunks of %i bytes', (size) => {
  const packets = (code: number): number[] => [
    ...[0x20, 0x82, 0x01, ...Array.from({ length: 26 }, () => [0x40, 3, 0, 1, 0x95]).flat()],
    ...[0xd0, 0],
    ...[0x40, 2, 0x95, 0x95],
    ...[0x40, 3, 0, 0x95, code],
    ...[0xe0, 3, 0x95, 0, 0x95],
  ];
  const [bytes, mend] = [Uint8Array.from(packets(0x95)), pubackMender()];
  for (let at = 0; at < bytes.length; at += size) mend(bytes.subarray(at, at + size));
  expect([...bytes]).toEqual(packets(0x99));
});
