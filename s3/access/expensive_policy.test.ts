import { createHash } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { alice, aliceOwner, openHarness, textOf, textsOf, type Harness } from '../testing/harness.ts';

const text = 'a'.repeat(8000);

async function withPolicy(...conditions: readonly object[]): Promise<Harness> {
  const s3 = await openHarness();
  await s3.backend.addBucket('b', { owner: aliceOwner });
  const statement = {
    Effect: 'Allow',
    Principal: '*',
    Action: 's3:*',
    Resource: ['arn:aws:s3:::b', 'arn:aws:s3:::b/*'],
  };
  const body = JSON.stringify({
    Version: '2012-10-17',
    Statement: conditions.map((condition) => ({ ...statement, Condition: condition })),
  });
  expect((await s3.send({ method: 'PUT', target: '/b?policy', body })).status).toBe(204);
  return s3;
}

describe('a bucket policy that would take long to evaluate', () => {
  it.each<[string, object]>([
    ['long patterns', { StringLike: { 'aws:Referer': `*${'?a'.repeat(2000)}b*` } }],
    ['many patterns', { StringLike: { 'aws:Referer': Array.from({ length: 900 }, (_, i) => `*a?${i}*`) } }],
    ['variables', { StringEquals: { 'aws:UserAgent': '${aws:Referer}'.repeat(900) } }],
    [
      'comparisons',
      { StringEqualsIgnoreCase: { 'aws:Referer': Array.from({ length: 900 }, (_, i) => `${i}`) } },
    ],
  ])('is given up: %s', async (_, condition) => {
    const s3 = await withPolicy(condition);
    const headers = { referer: text, 'user-agent': 'x' };
    const answer = await s3.send({ target: '/b/k', headers, as: null });
    expect([answer.status, textOf(await answer.text(), 'Code')]).toEqual([503, 'ServiceUnavailable']);
    const line = s3.log.find(({ level }) => level === 'error');
    expect((line?.fields['err'] as Error).message).toContain('too many or too complex patterns');
    // The owner can still read and replace the policy.
    expect((await s3.send({ target: '/b?policy', headers, as: alice })).status).toBe(200);
  });

  it('is evaluated if its patterns are only long', async () => {
    const s3 = await withPolicy({ StringLike: { 'aws:Referer': `*${'a'.repeat(4000)}b*` } });
    expect((await s3.send({ target: '/b/k', headers: { referer: text }, as: null })).status).toBe(403);
    expect((await s3.send({ target: '/b/k', headers: { referer: `${text}b` }, as: null })).status).toBe(404);
  });

  it('evaluates a condition once for all keys, and again where its values differ', async () => {
    const others = Array.from({ length: 50 }, (_, i) => `other-${i}`);
    const s3 = await withPolicy({
      StringEqualsIgnoreCase: { 'aws:Referer': [...others, text] },
      StringEquals: { 's3:VersionId': [...others, 'null'] },
    });
    const versions = Array.from({ length: 100 }, (_, i) => (i === 50 ? 'f'.repeat(32) : 'null'));
    const keys = versions.map((id, i) => `<Object><Key>${i}</Key><VersionId>${id}</VersionId></Object>`);
    const body = `<Delete>${keys.join('')}</Delete>`;
    const headers = { referer: text, 'content-md5': createHash('md5').update(body).digest('base64') };
    const answer = await s3.send({ method: 'POST', target: '/b?delete', body, headers, as: null });
    expect(textsOf(await answer.text(), 'Code')).toEqual(['AccessDenied']);
  });

  it('has enough steps for a hundred statements and a thousand keys', async () => {
    const conditions = Array.from({ length: 100 }, (_, i) => ({ StringLike: { 'aws:Referer': `*/${i}` } }));
    const s3 = await withPolicy(...conditions);
    const keys = Array.from({ length: 1000 }, (_, i) => `<Object><Key>${i}</Key></Object>`).join('');
    const body = `<Delete>${keys}</Delete>`;
    const headers = {
      referer: 'https://example.com/a/path/99',
      'content-md5': createHash('md5').update(body).digest('base64'),
    };
    const answer = await s3.send({ method: 'POST', target: '/b?delete', body, headers, as: null });
    expect(textsOf(await answer.text(), 'Key')).toHaveLength(1000);
    expect(s3.log.filter(({ level }) => level === 'error')).toEqual([]);
  });
});
