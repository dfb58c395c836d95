import { beforeEach, expect, test } from 'vitest';
import {
  alice,
  bob,
  type Harness,
  openHarness,
  type TestRequest,
  textOf,
  textsOf,
} from '../../testing/harness.ts';

const target = `/v20180820/tags/${encodeURIComponent('arn:aws:s3:::bkt')}`;
const headers = { 'x-amz-account-id': alice.accountId };
let harness: Harness;

const control = (request: Partial<TestRequest> = {}) => harness.send({ target, headers, ...request });
const tag = (tags: Record<string, string>, request: Partial<TestRequest> = {}) => {
  const set = Object.entries(tags).map(
    ([key, value]) => `<Tag><Key>${key}</Key><Value>${value}</Value></Tag>`,
  );
  return control({
    method: 'POST',
    body: `<TagResourceRequest><Tags>${set.join('')}</Tags></TagResourceRequest>`,
    ...request,
  });
};
const setPolicy = (Effect: string) => {
  const Statement = { Effect, Principal: '*', Action: 's3:PutBucketTagging', Resource: 'arn:aws:s3:::bkt' };
  return harness.send({ method: 'PUT', target: '/bkt?policy', body: JSON.stringify({ Statement }) });
};
const pairsIn = async (answer: Response) => {
  const xml = await answer.text();
  return textsOf(xml, 'Key').map((key, i) => `${key}=${textsOf(xml, 'Value')[i]}`);
};

beforeEach(async () => {
  harness = await openHarness({ domain: 's3.test' });
  await harness.send({ method: 'PUT', target: '/bkt' });
});

test("tags are added to and removed from those that S3's own calls show", async () => {
  expect(await pairsIn(await control())).toEqual([]);
  expect((await tag({ b: '1', c: '2', 'd d': '3' })).status).toBe(204);
  await tag({ a: '4', b: '5' });
  // aws4 signs only the first value of a repeated parameter, so these requests are anonymous.
  await setPolicy('Allow');
  const untag = (query: string) => control({ method: 'DELETE', target: `${target}?${query}`, as: null });
  expect((await untag('tagKeys=c&tagKeys=d%20d')).status).toBe(204);
  expect(await pairsIn(await control())).toEqual(['a=4', 'b=5']);
  expect(await pairsIn(await harness.send({ target: '/bkt?tagging' }))).toEqual(['a=4', 'b=5']);
  await untag('tagKeys=a&tagKeys=b');
  expect((await harness.send({ target: '/bkt?tagging' })).status).toBe(404);
});

test('the account in the host name is not taken for a bucket', async () => {
  await tag({ a: '1' });
  expect(await pairsIn(await control({ host: `${alice.accountId}.s3.test` }))).toEqual(['a=1']);
});

test('the limit counts old and new tags together', async () => {
  await tag(Object.fromEntries(Array.from({ length: 50 }, (_, i) => [`k${i}`, ''])));
  expect(textOf(await (await tag({ more: '' })).text(), 'Code')).toBe('InvalidTag');
  expect(await pairsIn(await control())).toHaveLength(50);
});

test("strangers are refused, and a Deny of S3's own call holds", async () => {
  expect((await control({ as: bob })).status).toBe(403);
  expect((await tag({ a: '1' }, { as: null })).status).toBe(403);
  await setPolicy('Deny');
  expect((await tag({ a: '1' })).status).toBe(403);
  expect((await control({ method: 'DELETE', target: `${target}?tagKeys=a` })).status).toBe(403);
});

test('errors have the envelope of S3 Control, and its other calls answer 501', async () => {
  expect(await (await control({ target: `${target}x` })).text()).toMatch(
    /<ErrorResponse><Error><Code>NoSuchBucket</,
  );
  for (const request of [
    { method: 'PUT' },
    { target: '/v20180820/accesspoint' },
    { target: `${target}%2Fkey` },
  ]) {
    const answer = await control(request);
    expect(answer.status).toBe(501);
    expect(await answer.text()).toContain('<ErrorResponse>');
  }
});

test('a bucket can still be named like the version of S3 Control', async () => {
  await harness.send({ method: 'PUT', target: '/v20180820' });
  await harness.send({ method: 'PUT', target, body: 'content' });
  expect(await (await harness.send({ target })).text()).toBe('content');
});
