import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { asUnreadable } from './errors.ts';
import { decodeFields } from './message_pack.ts';
import { decodeBlock, frameBefore } from './s2.ts';
import { framed, hashes, metadataOf, pack, xlMeta, type Written } from './testing/written_disks.ts';
import { locateInline, metadataEnd, parseVersions } from './xl_meta.ts';

const history: Written[] = [
  { id: 1, time: 3, isMarker: true },
  { id: 2, time: 2, body: 'second', metadata: { 'X-Amz-Meta-Colour': 'blue' } },
  { body: 'first' },
];

const edits = fc.array(fc.tuple(fc.nat(), fc.nat(3), fc.uint8Array({ maxLength: 5 })), {
  minLength: 1,
  maxLength: 4,
});

function edited(bytes: Buffer, changes: readonly [number, number, Uint8Array][]): Buffer {
  return changes.reduce((all, [place, removed, added]) => {
    const at = place % (all.length + 1);
    return Buffer.concat([all.subarray(0, at), added, all.subarray(at + removed)]);
  }, bytes);
}

async function parse(file: Buffer): ReturnType<typeof parseVersions> {
  const versions = await parseVersions(file, { hashes });
  await locateInline(metadataEnd(file), ({ offset, lengthBytes }) =>
    Promise.resolve(file.subarray(offset, offset + lengthBytes)),
  );
  return versions;
}

describe('xl.meta', () => {
  it.each([0, 1, 2, 3])('is read in version 1.%d', async (minor) => {
    expect(await parse(xlMeta(history, minor))).toMatchObject([
      { id: '01010101-0101-0101-0101-010101010101', kind: 'marker', mtimeNs: 3_000_000_000n },
      {
        kind: 'object',
        metadata: new Map([
          ['etag', 'etag-2'],
          ['x-amz-meta-colour', 'blue'],
        ]),
      },
      { id: 'null', content: { storedBytes: 5, parts: [{ number: 1 }] } },
    ]);
  });

  it('is refused in a later version', async () => {
    await expect(parse(framed(metadataOf(history), 4))).rejects.toMatchObject({ reason: 'unknown-format' });
    await expect(parse(framed(Buffer.of(4, 3, 0)))).rejects.toMatchObject({ reason: 'unknown-format' });
  });

  it('has no bit that can flip unnoticed', async () => {
    const file = framed(metadataOf(history));
    const right = await parse(file);
    for (let bit = 0; bit < 8 * file.length; bit++) {
      const flipped = Buffer.from(file);
      flipped[bit >> 3]! ^= 1 << (bit & 7);
      const found = await parse(flipped).catch((error: unknown) => void asUnreadable(error));
      if (found !== undefined) expect(found).toEqual(right);
    }
  });

  it.each([
    { DDir: Buffer.from('../../../../etc/passwd') },
    { PartNums: ['../x'] },
    { PartNums: Array<number>(10_001).fill(1), PartSizes: Array<number>(10_001).fill(1) },
    { EcBSize: 2 ** 30 },
    { EcBSize: 0 },
    { EcM: 2, EcDist: [1, 1] },
    { Size: -1 },
  ])('refuses fields beyond its limits (%#)', async (fields) => {
    await expect(parse(xlMeta([{ fields }]))).rejects.toMatchObject({ reason: 'damaged' });
  });

  it('allocates nothing for lengths that are only announced', () => {
    expect(() => decodeFields(Buffer.from('81a141ddffffffff', 'hex'))).toThrow('cut short');
    expect(() => decodeFields(Buffer.alloc(300_000, 'dcffff', 'hex'))).toThrow('nested too deeply');
    expect(() => metadataEnd(Buffer.from('584c322001000300c6ffffffff', 'hex'))).toThrow('more than');
  });
});

describe('fuzzing', () => {
  it('changed files are parsed or refused, also with a right checksum', async () => {
    await fc.assert(
      fc.property(edits, fc.nat(3), fc.boolean(), async (changes, minor, keepsChecksum) => {
        const file = keepsChecksum
          ? framed(edited(metadataOf(history, minor), changes), minor)
          : edited(xlMeta(history, minor), changes);
        const versions = await parse(file).catch((error: unknown) => void asUnreadable(error));
        for (const { content } of versions ?? []) expect(content?.folder ?? '').toMatch(/^[0-9a-f-]*$/);
      }),
      { numRuns: 3000 },
    );
  });

  it('fields of any type are parsed or refused', async () => {
    const names = fc.constantFrom(
      'ID',
      'DDir',
      'EcM',
      'EcDist',
      'PartNums',
      'PartSizes',
      'PartIdx',
      'MTime',
      'MetaSys',
    );
    await fc.assert(
      fc.property(names, fc.jsonValue({ maxDepth: 2 }), async (name, value) => {
        await parse(xlMeta([{ fields: { [name]: value } }])).catch(asUnreadable);
      }),
      { numRuns: 1000 },
    );
    expect(() => decodeFields(pack([]))).toThrow('a map is expected');
  });

  it('compressed blocks and their indexes are decoded or refused', async () => {
    // Three literal bytes, a copy of 4 from 3 back, and a repeat of 10.
    const block = Buffer.from('11086162630103150002', 'hex');
    expect(decodeBlock(block).toString()).toBe('abcabcabcabcabcab');
    await fc.assert(
      fc.property(edits, (changes) => {
        const bytes = edited(block, changes);
        for (const use of [
          decodeBlock,
          (index: Buffer) => frameBefore(index, { offset: 5, sizeBytes: -9 }),
        ]) {
          try {
            use(bytes);
          } catch (error) {
            asUnreadable(error);
          }
        }
      }),
      { numRuns: 3000 },
    );
  });
});
