import { describe, expect, it } from 'vitest';
import { aliceOwner, openHarness, textOf, type Harness } from '../testing/harness.ts';
import { routes } from '../routes.ts';

/** Sends a body and returns the answer's error code and whether any of the body was read. */
async function sendBody(
  s3: Harness,
  request: { readonly method: string; readonly target: string; readonly headers: Record<string, string> },
): Promise<{ readonly code: string | undefined; readonly wasRead: boolean }> {
  const { method, target, headers } = request;
  let wasRead = false;
  const body = new ReadableStream<Uint8Array>(
    {
      pull(controller) {
        wasRead = true;
        controller.enqueue(Buffer.from('x'));
        controller.close();
      },
    },
    { highWaterMark: 0 },
  );
  const init = { method, headers: { ...headers, 'content-length': '1' }, body, duplex: 'half' as const };
  const response = await s3.app.request('https://s3.test/', init, { target });
  return { code: textOf(await response.text(), 'Code'), wasRead };
}

const publicRead = JSON.stringify({
  Version: '2012-10-17',
  Statement: { Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::b/*' },
});

describe('an anonymous request that no bucket allows', () => {
  it('is refused by every operation before its body is read', async () => {
    const s3 = await openHarness();
    await s3.backend.addBucket('b', { owner: aliceOwner });
    await s3.send({ method: 'PUT', target: '/b?policy', body: publicRead });
    await s3.send({ method: 'PUT', target: '/b/k', body: 'x' });
    // The signature of a form is among its fields, which must be read.
    const writes = routes.filter(
      ({ method, operation }) => ['PUT', 'POST'].includes(method) && operation.name !== 'PostObject',
    );
    expect(writes.length).toBeGreaterThan(20);
    for (const { method, level, query, header, operation } of writes) {
      const path = level === 'object' ? '/b/k' : '/b';
      const target = `${path}?${query.map((name) => `${name}=1`).join('&')}`;
      const headers = {
        'content-md5': 'nduM2NxMbR2FbXRtaK3QdA==',
        ...(header === undefined ? {} : { [header]: '/b/k' }),
        ...(query.includes('renameObject') && { 'x-amz-rename-source': '/b/k' }),
      };
      const { code, wasRead } = await sendBody(s3, { method, target, headers });
      expect([operation.name, code, wasRead]).toEqual([operation.name, 'AccessDenied', false]);
    }
  });

  it('is decided by its operation if the bucket may allow it', async () => {
    const s3 = await openHarness();
    await s3.backend.addBucket('b', { owner: aliceOwner });
    const policy = publicRead.replace('s3:GetObject', 's3:PutObject*').replace('b/*', 'b/open/*');
    expect((await s3.send({ method: 'PUT', target: '/b?policy', body: policy })).status).toBe(204);
    const put = (target: string, body: string) => s3.send({ method: 'PUT', target, body, as: null });
    expect((await put('/b/open/k', 'x')).status).toBe(200);
    expect((await put('/b/closed/k', 'x')).status).toBe(403);
    const tags = '<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>';
    expect((await put('/b/open/k?tagging', tags)).status).toBe(200);
    await s3.backend.addBucket('written', { owner: aliceOwner });
    const acl = { 'x-amz-acl': 'public-read-write' };
    expect((await s3.send({ method: 'PUT', target: '/written?acl', headers: acl })).status).toBe(200);
    expect((await put('/written/k', 'x')).status).toBe(200);
  });
});
