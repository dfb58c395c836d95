import { createHash } from 'node:crypto';
import aws4 from 'aws4';
import { expect, it, onTestFinished, vi } from 'vitest';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import type { S3AppOptions } from '../../s3/app.ts';
import { alice, openHarness, region, textOf } from '../../s3/testing/harness.ts';
import { QueryError } from './errors.ts';
import { Parameters } from './parameters.ts';
import { queryProtocol } from './protocol.ts';

const form = { 'content-type': 'application/x-www-form-urlencoded; charset=utf-8' };

async function open(options: Partial<S3AppOptions> = {}) {
  const queryApi = queryProtocol({
    iam: {
      Echo: ({ parameters }) => ({ Text: parameters.optional('Text'), List: ['a'], Time: new Date(1500) }),
      Fail: () => Promise.reject(new Error('an inner detail')),
    },
    sts: {
      Open: { unsigned: () => undefined },
      Refuse: { unsigned: () => Promise.reject(new QueryError('InvalidIdentityToken', 'No.')) },
    },
    credentials: {
      find: () => Promise.resolve(undefined),
      findCurrent: (id) => Promise.resolve(id === alice.accessKeyId ? alice : undefined),
    },
    ...{ region, clock: Date.now, logger: quietLogger },
  });
  const harness = await openHarness({ queryApi, domain: 's3.test', ...options });
  /** Signs a form, and sends it or `sent`. */
  const post = async (
    body: string,
    {
      sent = body,
      key = alice,
      isSignedHere = false,
      ...fields
    }: aws4.Request & { sent?: string; key?: typeof alice; isSignedHere?: boolean } = {},
  ) => {
    const signed = aws4.sign(
      {
        method: 'POST',
        host: 's3.test',
        service: 'iam',
        body,
        ...fields,
        headers: { ...form, ...fields.headers },
      },
      key,
    );
    const init = { method: 'POST', headers: { ...(signed.headers as Record<string, string>) }, body: sent };
    return harness.app.request('https://s3.test/', init, { target: signed.path, isSignedHere });
  };
  return { ...harness, post };
}

async function codeOf(answer: Promise<Response> | Response): Promise<string> {
  const response = await answer;
  return `${response.status} ${textOf(await response.text(), 'Code')}`;
}

it('answers in the namespace of the service, for any region', async () => {
  const { post, send } = await open({ requestId: () => 'ID' });
  expect(await (await post('Action=Echo&Text=a+%3C%26', { region: 'elsewhere' })).text()).toBe(
    '<EchoResponse xmlns="https://iam.amazonaws.com/doc/2010-05-08/"><EchoResult><Text>a &lt;&amp;</Text>' +
      '<List><member>a</member></List><Time>1970-01-01T00:00:01Z</Time></EchoResult>' +
      '<ResponseMetadata><RequestId>ID</RequestId></ResponseMetadata></EchoResponse>\n',
  );
  for (const method of ['GET', 'POST']) {
    const answer = await send({ method, target: '/?Action=Open&Version=2011-06-15', as: null });
    expect(await answer.text()).toContain(
      '<OpenResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><ResponseMetadata>',
    );
  }
});

it("refuses with AWS's codes", async () => {
  const { post, send } = await open();
  const echo = 'Action=Echo';
  const headers = { 'x-amz-content-sha256': createHash('sha256').update(echo).digest('hex') };
  expect(await codeOf(post('Version=2010-05-08'))).toBe('400 MissingAction');
  expect(await codeOf(post('Action=constructor'))).toBe('400 InvalidAction');
  expect(await codeOf(post(`${echo}&Version=2011-06-15`))).toBe('400 InvalidAction');
  expect(await codeOf(post(`${echo}&Text=%ff`))).toBe('400 MalformedQueryString');
  expect(await codeOf(post(`${echo}&Text=a`, { path: '/?Text=b' }))).toBe('400 MalformedQueryString');
  expect(await codeOf(post(`${echo}&Text=${'a'.repeat(128 * 1024)}`))).toBe('413 RequestEntityTooLarge');
  expect(await codeOf(send({ method: 'POST', target: '/', headers: form, body: echo, as: null }))).toBe(
    '403 MissingAuthenticationToken',
  );
  expect(await codeOf(post(echo, { service: 'sts' }))).toBe('400 IncompleteSignature');
  expect(await codeOf(post(echo, { key: { ...alice, accessKeyId: 'AKIANOBODY' } }))).toBe(
    '403 InvalidClientTokenId',
  );
  expect(await codeOf(post(echo, { sent: `${echo}&Text=a` }))).toBe('403 SignatureDoesNotMatch');
  expect(await codeOf(post(echo, { sent: `${echo}&Text=a`, headers }))).toBe('403 SignatureDoesNotMatch');
  const failed = await post('Action=Fail');
  expect([failed.status, await failed.text()]).toEqual([500, expect.not.stringContaining('inner')]);
});

it('takes an unsigned payload only from the console, because a copy of the headers would fit any action', async () => {
  const { post } = await open();
  const headers = { 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' };
  expect((await post('Action=Echo', { headers, isSignedHere: true })).status).toBe(200);
  expect(await codeOf(post('Action=Echo', { headers, sent: 'Action=Fail' }))).toBe('400 IncompleteSignature');
});

it.each([undefined, 'UNSIGNED-PAYLOAD'])(
  'takes a presigned URL for the hash %s, but no parameters beside it',
  async (hash) => {
    const { send } = await open();
    const path = `/?Action=Echo&X-Amz-Expires=60${hash === undefined ? '' : `&X-Amz-Content-Sha256=${hash}`}`;
    const signer = new aws4.RequestSigner(
      { method: 'POST', host: 's3.test', service: 'iam', path, signQuery: true },
      alice,
    );
    // aws4 signs the hash of the body for every service but S3.
    const canonical = signer.canonicalString.bind(signer);
    if (hash !== undefined) signer.canonicalString = () => canonical().replace(/\w{64}$/, hash);
    const { path: target = '' } = signer.sign();
    expect((await send({ method: 'POST', target, as: null })).status).toBe(200);
    expect(await codeOf(send({ method: 'POST', target, body: 'Text=a', as: null }))).toBe(
      '403 SignatureDoesNotMatch',
    );
  },
);

it('gives up on a body that stalls', async () => {
  const { app } = await open();
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const answer = app.request(
    'https://s3.test/',
    { method: 'POST', headers: form, body: new ReadableStream(), duplex: 'half' },
    {},
  );
  await vi.advanceTimersByTimeAsync(10_000);
  expect(await codeOf(answer)).toBe('408 RequestTimeout');
});

it('limits the memory of bodies that are still arriving', async () => {
  const { app, post } = await open();
  const senders: ReadableStreamDefaultController[] = [];
  const stalled = Array.from({ length: 256 }, async () => {
    const body = new ReadableStream({ pull: (sender) => void senders.push(sender) }, { highWaterMark: 0 });
    return app.request('https://s3.test/', { method: 'POST', headers: form, body, duplex: 'half' }, {});
  });
  await expect.poll(() => senders.length).toBe(256);
  expect(await codeOf(post('Action=Echo'))).toBe('400 Throttling');
  for (const sender of senders) sender.close();
  await Promise.all(stalled);
  expect((await post('Action=Echo')).status).toBe(200);
});

it('counts among the requests in progress', async () => {
  const { post } = await open({ limits: { maxInFlight: 0 } });
  expect(await codeOf(post('Action=Echo'))).toBe('400 Throttling');
});

it('leaves to S3 what S3 answers', async () => {
  const { send } = await open({ websiteDomain: 'web.test' });
  const query = '?Action=Open&Version=2011-06-15';
  expect(await (await send({ target: `/${query}` })).text()).toContain('ListAllMyBucketsResult');
  expect(await codeOf(send({ method: 'POST', target: '/' }))).toBe('405 MethodNotAllowed');
  for (const [host, path] of [
    ['s3.test', '/bucket'],
    ['bucket.s3.test', '/'],
    ['bucket.web.test', '/'],
  ] as const) {
    const answer = await send({ method: 'POST', host, target: path + query, headers: form, as: null });
    expect(answer.headers.has('x-amzn-requestid'), host).toBe(false);
  }
});

it('logs the action and the caller, but neither parameters nor answers', async () => {
  const { post, log } = await open({ requestLog: () => ({ level: 'bodies', rules: [], bodyBytes: 4096 }) });
  await post('Action=Echo&Text=hidden', { path: '/?Other=hidden' });
  expect(log).toMatchObject([{ fields: { operation: 'Echo', status: 200, accessKeyId: alice.accessKeyId } }]);
  expect(JSON.stringify(log)).not.toContain('hidden');
});

it.each([
  'L.member.2=a',
  'L.member.0=a',
  'L.1=a',
  'L=a',
  'L.member.1=a&L.member.2=b&L.member.3=c',
  'L.member.1.X=a',
])('refuses the list %s, and skips no member', (text) => {
  expect(() => Parameters.parse(text).list('L', { maxMembers: 2 })).toThrow(/The parameter L/);
});

it('reads lists in the order of their numbers', () => {
  expect(Parameters.parse('L.member.2=b&L.member.1=a').list('L', { maxMembers: 2 })).toEqual(['a', 'b']);
  expect(Parameters.parse('L=').list('L', { maxMembers: 2 })).toEqual([]);
});

it('counts empty parameters too, so that a form of separators is cheap to refuse', () => {
  expect(() => Parameters.parse('', 'a&'.repeat(999) + 'a')).not.toThrow();
  expect(() => Parameters.parse('&'.repeat(2000))).toThrow('1000 parameters');
});

it.each([
  ['Action=Echo', 'anonymous'],
  ['Action=Refuse', 'unknown_key'],
])('counts the refusal of %s among the failures of authentication', async (body, authFailure) => {
  const metrics = { requestStarted: vi.fn(), requestFinished: vi.fn() };
  const { send } = await open({ metrics });
  await send({ method: 'POST', target: '/', headers: form, body, as: null });
  expect(metrics.requestFinished).toHaveBeenCalledWith(expect.objectContaining({ authFailure }));
});
