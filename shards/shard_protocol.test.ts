import { describe, expect, it } from 'vitest';
import { TransportError } from '../transport/errors.ts';
import * as protocol from './shard_protocol.ts';

const key = { contentId: new Uint8Array(32).fill(0xab), index: 7 };
const stat = { ...key, sizeBytes: 5_000_000_000, blockSizeBytes: 1 << 20, epoch: 0x0102030405060708n };
const from = { lineage: '0f'.repeat(16), point: 3n };
const to = { lineage: 'f0'.repeat(16), point: 2n ** 63n };
const usage = { liveBytes: 1, usedBytes: 2 ** 40, freeBytes: 3, shards: 4 };

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
const hash = 'ab'.repeat(32);
const statHex = `${hash}07` + '000000012a05f200' + '00100000' + '0102030405060708';

/** Each header with its bytes, which older nodes send and expect. */
const headers = [
  ['key', protocol.encodeKey(key), `01${hash}07`, protocol.decodeKey, key],
  [
    'put',
    protocol.encodePut(key, { epoch: 9n, blockSizeBytes: 4096 }),
    `01${hash}07` + '0000000000000009' + '00001000',
    protocol.decodePut,
    { key, options: { epoch: 9n, blockSizeBytes: 4096 } },
  ],
  [
    'get of a range',
    protocol.encodeGet(key, { offset: 2 ** 33, lengthBytes: 5 }),
    `01${hash}07` + '01' + '0000000200000000' + '0000000000000005',
    protocol.decodeGet,
    { key, range: { offset: 2 ** 33, lengthBytes: 5 } },
  ],
  [
    'get of a range that more will follow',
    protocol.encodeGet(key, { offset: 0, lengthBytes: 5, followingBytes: 2 ** 40 }),
    `01${hash}07` + 'ff' + '0000000000000000' + '0000000000000005',
    protocol.decodeGet,
    { key, range: { offset: 0, lengthBytes: 5, followingBytes: 254 * 65_536 } },
  ],
  [
    'get of a whole shard',
    protocol.encodeGet(key, undefined),
    `01${hash}07` + '00'.repeat(17),
    protocol.decodeGet,
    { key, range: undefined },
  ],
  [
    'delete',
    protocol.encodeDelete(key, {}),
    `01${hash}07` + '00'.repeat(9),
    protocol.decodeDelete,
    { key, options: {} },
  ],
  [
    'delete of an epoch',
    protocol.encodeDelete(key, { epoch: 0n }),
    `01${hash}07` + '01' + '00'.repeat(8),
    protocol.decodeDelete,
    { key, options: { epoch: 0n } },
  ],
  ['stat', protocol.encodeStat(stat), `01${statHex}`, protocol.decodeStat, stat],
  ['found stat', protocol.encodeFound(true, stat), `0101${statHex}`, protocol.decodeFoundStat, stat],
  ['missing stat', protocol.encodeFound(false), '0100', protocol.decodeFoundStat, undefined],
  ['found', protocol.encodeFound(true), '0101', protocol.decodeFound, true],
  ['scan', protocol.encodeScan({ limit: 10 }), '010000000a00', protocol.decodeScan, { limit: 10 }],
  [
    'scan from a shard on',
    protocol.encodeScan({ limit: 10, startAfter: key }),
    `010000000a01${hash}07`,
    protocol.decodeScan,
    { limit: 10, startAfter: key },
  ],
  ['stats', protocol.encodeStats([stat, stat]), statHex + statHex, protocol.decodeStats, [stat, stat]],
  [
    'usage',
    protocol.encodeUsage(usage),
    '01' + '0000000000000001' + '0000010000000000' + '0000000000000003' + '0000000000000004',
    protocol.decodeUsage,
    usage,
  ],
  ['mark', protocol.encodeMark(from), `0101${from.lineage}0000000000000003`, protocol.decodeMark, from],
  ['no mark', protocol.encodeMark(undefined), '01' + '00'.repeat(25), protocol.decodeMark, undefined],
  [
    'change of a mark',
    protocol.encodeMarkChange({ from, to }),
    `010101${from.lineage}0000000000000003` + `01${to.lineage}8000000000000000`,
    protocol.decodeMarkChange,
    { from, to },
  ],
  ['no change', protocol.encodeMarkChange(undefined), '0100', protocol.decodeMarkChange, undefined],
] as const;

describe('the headers of the shard methods', () => {
  it.each(headers)('keeps the bytes of %s', (_, encoded, bytes, decode, value) => {
    expect(hex(encoded)).toBe(bytes);
    expect(decode(encoded)).toEqual(value);
  });

  it.each(headers)('refuses %s if its bytes end early or go on', (_, encoded, _bytes, decode) => {
    for (const bad of [encoded.subarray(0, -1), Buffer.concat([encoded, Buffer.of(0)])]) {
      expect(() => decode(bad)).toThrow(TransportError);
    }
  });

  it('refuses a version that it does not know, and numbers above 2^53', () => {
    expect(() => protocol.decodeKey(Buffer.from(`02${hash}07`, 'hex'))).toThrow('version 2');
    expect(() => protocol.decodeUsage(Buffer.from(`01${'ff'.repeat(32)}`, 'hex'))).toThrow(TransportError);
  });
});

it('only a caller that can read it is told that a node is unchecked', () => {
  const unchecked = { ...usage, isUnchecked: true } as const;
  expect(protocol.decodeUsage(protocol.encodeUsage(unchecked, protocol.encodeUsageRequest()))).toEqual(
    unchecked,
  );
  expect(protocol.encodeUsage(unchecked, new Uint8Array(0))).toEqual(protocol.encodeUsage(usage));
});
