import { describe, expect, it } from 'vitest';
import { createHarness, dropbox, type TestRequest } from '../../s3/testing/harness.ts';
import { DESCRIBE_HEADER, encodeQuestion } from './protocol.ts';
import { expireDaily, openBothWays, setPairRules } from './testing/both_ways.ts';
import { dayMs, inBucket, unreachable, type Site } from './testing/site.ts';

function open(): Promise<[east: Site, west: Site]> {
  return openBothWays({ readThrough: true });
}

function send(site: Site, path: string, more: Partial<TestRequest> = {}): Promise<Response> {
  return createHarness({ backend: site.engine }).send({ target: `/photos/${path}`, ...more });
}

/** Returns the content, or the status of any other answer. */
async function read(site: Site, path: string, more: Partial<TestRequest> = {}): Promise<string | number> {
  const answer = await send(site, path, more);
  const text = await answer.text();
  return answer.ok ? text : answer.status;
}

describe('a version that has not arrived', () => {
  it('is answered as it will be after its arrival', async () => {
    const [east, west] = await open();
    const older = await west.put('a <Error> é+', 'first');
    await west.put('a <Error> é+', 'second', {
      metadata: { system: { contentType: 'text/plain' }, user: { note: '<Error>' } },
      tags: new Map([['t', '1']]),
      lock: { legalHold: true },
    });
    await west.put('empty', '');
    await west.putParts('parts', ['x'.repeat(5 * 1024 ** 2), 'the end']);
    const key = encodeURIComponent('a <Error> é+');
    const checksum = { 'x-amz-checksum-mode': 'ENABLED' };
    const requests: [string, Partial<TestRequest>?][] = [
      [key, { headers: checksum }],
      [key, { method: 'HEAD' }],
      [`${key}?versionId=${older}`],
      [key, { headers: { range: 'bytes=1-3' } }],
      [key, { headers: { range: 'bytes=1-3', 'if-range': '"other"' } }],
      [key, { headers: { range: 'bytes=9-' } }],
      [key, { headers: { 'if-none-match': '*' } }],
      [key, { headers: { 'if-match': '"other"' } }],
      ['empty'],
      ['parts', { headers: { range: 'bytes=-9' } }],
      ['parts?partNumber=3', { headers: checksum }],
      ['parts?partNumber=2'],
      ['parts?attributes', { headers: { 'x-amz-object-attributes': 'ObjectParts,Checksum,ETag' } }],
    ];
    const answers = async (): Promise<unknown[]> => {
      const all = [];
      for (const [path, more] of requests) {
        const answer = await send(east, path, more);
        const headers = [...answer.headers].filter(
          ([name]) => !/^date|request-id|id-2|replication/.test(name),
        );
        const text = (await answer.text()).replace(/<(RequestId|HostId)>[^<]*/g, '');
        all.push({ path, status: answer.status, headers, text });
      }
      return all;
    };
    const before = await answers();
    expect(await east.contents()).toEqual([]);
    await west.send();
    expect(await west.backlog()).toBe(0);
    expect(before).toEqual(await answers());
  });

  it('is still sent, although its sender looks for it first', async () => {
    const [east, west] = await open();
    await west.put('large', 'x'.repeat(2 * 1024 ** 2));
    await west.send();
    expect((await east.history()).map(({ key }) => key)).toEqual(['large']);
    expect(east.remotes.calls.filter(({ headers }) => DESCRIBE_HEADER in headers)).toEqual([]);
  });

  it('is served before the walk over existing objects has queued it', async () => {
    const [east, west] = await open();
    await west.set({ replication: undefined });
    await west.put('old', 'content');
    expect(await read(east, 'old')).toBe(404);
    await setPairRules(west, {});
    expect(await read(east, 'old')).toBe('content');
  });

  it('is found if it arrives during the question', async () => {
    const [east, west] = await open();
    await west.put('k', 'content');
    east.network = (_, apply) => west.send().then(apply);
    expect(await read(east, 'k')).toBe('content');
  });

  it('is allowed by the policy here, which may depend on its tags', async () => {
    const [east, west] = await open();
    await west.put('open', 'for all', { tags: new Map([['public', 'yes']]) });
    await west.put('closed', 'secret');
    const statement = {
      ...{ Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::photos/*' },
      Condition: { StringEquals: { 's3:ExistingObjectTag/public': 'yes' } },
    };
    const anonymous = (key: string): Promise<unknown> => read(east, key, { as: null });
    expect(await anonymous('open')).toBe(403);
    await east.set({ policy: JSON.stringify({ Version: '2012-10-17', Statement: [statement] }) });
    expect([await anonymous('open'), await anonymous('closed'), await anonymous('none')]).toEqual([
      ...['for all', 403, 403],
    ]);
    east.network = (_, apply) => east.set({ policy: undefined }).then(apply);
    expect(await anonymous('open')).toBe(403);
  });

  it('is cut short if its bytes are wrong', async () => {
    const [east, west] = await open();
    await west.put('k', 'content');
    east.network = async ({ key }, apply) => {
      const answer = await apply();
      return key === 'k' ? new Response('CONTENT', answer) : answer;
    };
    const { body } = await east.engine.getObject({ ...inBucket, key: 'k', readsThrough: true });
    await expect(body[Symbol.asyncIterator]().next()).rejects.toThrow('checksum');
  });

  it('has a limited number of readers, whose places become free again', async () => {
    const [east, west] = await open();
    await west.put('k', 'content');
    const get = () => east.engine.getObject({ ...inBucket, key: 'k', readsThrough: true });
    const reads = await Promise.all(Array.from({ length: 128 }, get));
    await expect(get()).rejects.toMatchObject({ code: 'SlowDown' });
    for (const { body } of reads) await body[Symbol.asyncIterator]().return?.();
    expect(await read(east, 'k')).toBe('content');
  }, 60_000);
});

describe('what was deleted here', () => {
  it('stays deleted under a marker, by its ID, and by a lifecycle rule', async () => {
    const [east, west] = await open();
    const ids = { gone: await west.put('gone', '1'), expired: await west.put('expired', '2') };
    await west.put('hidden', '3');
    await west.send();
    await east.delete('gone', ids.gone);
    await east.delete('hidden');
    await expireDaily(east);
    for (let days = 0; days < 3; days++) {
      east.nowMs += 2 * dayMs;
      await east.engine.runLifecycle();
    }
    expect(await east.contents()).not.toContain('expired=2');
    for (const path of ['gone', `gone?versionId=${ids.gone}`, 'hidden', `expired?versionId=${ids.expired}`])
      expect([path, await read(east, path)]).toEqual([path, 404]);
  });

  it("stays deleted although the other site hasn't learned of its arrival", async () => {
    const [east, west] = await open();
    const versionId = await west.put('k', 'content');
    west.network = async ({ method }, apply) => (method === 'PUT' ? apply().then(unreachable) : apply());
    await west.send();
    expect([await west.statusOf('k'), await east.contents()]).toEqual(['PENDING', ['k=content']]);
    await east.delete('k', versionId);
    expect([await read(east, 'k'), await read(east, `k?versionId=${versionId}`)]).toEqual([404, 404]);
  });
});

describe('the other site', () => {
  it('is asked once for a key that neither has, and asks nobody', async () => {
    const [east, west] = await open();
    for (const site of [east, west]) site.remotes.calls.length = 0;
    expect(await read(east, 'none')).toBe(404);
    expect([east.remotes.calls.length, west.remotes.calls.length]).toEqual([1, 0]);
  });

  it("isn't asked without the setting, or with a customer's key", async () => {
    const [east, west] = await open();
    await west.put('k', 'content');
    east.remotes.calls.length = 0;
    const request = { ...inBucket, key: 'k', readsThrough: true, customerKey: Buffer.alloc(32) };
    await expect(east.engine.getObject(request)).rejects.toMatchObject({ code: 'NoSuchKey' });
    await setPairRules(east, {});
    expect(await read(east, 'k')).toBe(404);
    expect(east.remotes.calls).toEqual([]);
  });

  it('delays one request if it hangs, and is asked again later', async () => {
    const [east, west] = await open();
    await west.put('k', 'content');
    east.remotes.calls.length = 0;
    east.network = () => new Promise(() => undefined);
    expect([await read(east, 'k'), await read(east, 'k'), await read(east, 'l')]).toEqual([404, 404, 404]);
    expect(east.remotes.calls).toHaveLength(1);
    east.network = undefined;
    east.nowMs += 10_000;
    expect([await read(east, 'k'), await read(east, 'k')]).toEqual(['content', 'content']);
  }, 60_000);

  it('tells only those who may replicate', async () => {
    const [, west] = await open();
    await west.put('k', 'content');
    const question = encodeQuestion({ key: 'k', asker: { bucket: 'photos', id: 'x' }, wantsObject: true });
    const ask = async (as: typeof dropbox | null, header = question): Promise<unknown> =>
      read(west, '?versioning', { as, headers: { [DESCRIBE_HEADER]: header } });
    const statement = {
      ...{ Effect: 'Allow', Principal: '*', Action: ['s3:GetBucketVersioning', 's3:GetObject*'] },
      Resource: ['arn:aws:s3:::photos', 'arn:aws:s3:::photos/*'],
    };
    await west.set({ policy: JSON.stringify({ Version: '2012-10-17', Statement: [statement] }) });
    expect([await ask(null), await ask(dropbox), await ask(dropbox, 'key=')]).toEqual([403, 403, 400]);
  });
});
