import { beforeAll, describe, expect, it } from 'vitest';
import { authenticateForm } from '../auth/form.ts';
import { signHex, signingKeyFor } from '../auth/signature.ts';
import { compilePattern } from '../auth/policy/pattern.ts';
import { growsLinearly } from '../base/testing/growth.ts';
import { parseRange } from './request/range.ts';
import { alice, aliceOwner, openHarness, region, type Harness } from './testing/harness.ts';
import { readXml } from './xml/read.ts';

/** Texts of any length on which a careless regular expression takes quadratic time. */
const repeated: readonly string[] = [
  ' ',
  '=',
  '"',
  '*',
  ',',
  '/',
  '?',
  ';a="\\',
  'W/',
  '=?utf-8?q?',
  'a ',
  '1',
  ':1',
];

function repeat(unit: string, length: number): string {
  return unit.repeat(Math.ceil(length / unit.length)).slice(0, length);
}

function ignoringErrors(work: () => unknown): () => Promise<void> {
  return async () => {
    try {
      await work();
    } catch {
      // Only the time matters here.
    }
  };
}

describe('input of strangers is parsed in linear time', () => {
  it('XML', async () => {
    const units = [
      '<![CDATA[',
      '<![CDATA[]]',
      '<!--',
      '<?',
      '<a ',
      '<a>',
      '</a>',
      '&#x1',
      '&',
      '\n',
      ' b="',
      '<b/>',
    ];
    for (const unit of units) {
      const linear = await growsLinearly((length) => Buffer.from(`<a>${repeat(unit, length)}</a>`), {
        length: 256 * 1024,
        work: (xml) => ignoringErrors(() => readXml(xml, 'a').names)(),
      });
      expect([unit, linear]).toEqual([unit, true]);
    }
  });

  it('ranges', async () => {
    const work = parseRange;
    const make = (length: number): string => `bytes=${repeat(' ', length)}x`;
    expect(await growsLinearly(make, { length: 32 * 1024, work })).toBe(true);
  });

  it('policies of forms', async () => {
    const scope = { date: '20260102', region, service: 's3' };
    const credentials = { find: () => Promise.resolve(alice) };
    const make = (length: number): Map<string, string> => {
      const policy = `${repeat(' ', length)}!`;
      return new Map([
        ['policy', policy],
        ['x-amz-algorithm', 'AWS4-HMAC-SHA256'],
        ['x-amz-credential', `${alice.accessKeyId}/20260102/${region}/s3/aws4_request`],
        ['x-amz-date', '20260102T000000Z'],
        ['x-amz-signature', signHex(signingKeyFor(alice, scope), policy)],
      ]);
    };
    const work = (fields: Map<string, string>) =>
      ignoringErrors(() => authenticateForm(fields, { credentials, region }))();
    expect(await growsLinearly(make, { length: 24 * 1024, work })).toBe(true);
  });

  it('variables of bucket policies', async () => {
    const work = (source: string) =>
      ignoringErrors(() => compilePattern(source, { wildcards: true, variables: true }))();
    expect(await growsLinearly((length) => repeat('${', length), { length: 32 * 1024, work })).toBe(true);
  });

  describe('headers, paths and queries', () => {
    let s3: Harness;
    beforeAll(async () => {
      s3 = await openHarness();
      await s3.backend.addBucket('b', { owner: aliceOwner });
    });

    it.each([
      'authorization',
      'content-disposition',
      'if-match',
      'if-modified-since',
      'if-none-match',
      'if-range',
      'range',
      'x-amz-copy-source',
      'x-amz-date',
      'x-amz-grant-read',
      'x-amz-meta-a',
      'x-amz-server-side-encryption-customer-key',
      'x-amz-tagging',
    ])('%s', async (name) => {
      const others = {
        range: 'bytes=0-1',
        'x-amz-server-side-encryption-customer-algorithm': 'AES256',
        'x-amz-server-side-encryption-customer-key-md5': 'x',
      };
      for (const unit of repeated) {
        for (const method of ['GET', 'PUT']) {
          const linear = await growsLinearly((length) => `x${repeat(unit, length)}"`, {
            length: 16 * 1024,
            work: (value) =>
              s3.send({ method, target: '/b/k', headers: { ...others, [name]: value }, as: null }),
          });
          expect([method, unit, linear]).toEqual([method, unit, true]);
        }
      }
    });

    it('the target', async () => {
      for (const unit of ['/', '%', '%41', '&', 'a=&', '..', '/..', '+', '?', '&x-amz-a']) {
        for (const before of ['/', '/b/', '/b?']) {
          const linear = await growsLinearly((length) => before + repeat(unit, length), {
            length: 16 * 1024,
            work: (target) => s3.send({ target, as: null }),
          });
          expect([before, unit, linear]).toEqual([before, unit, true]);
        }
      }
    });
  });
});
