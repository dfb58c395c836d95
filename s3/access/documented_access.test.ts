import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Credential } from '../../auth/credentials.ts';
import { staticCredentials } from '../../auth/static_credentials.ts';
import type { Engine } from '../../backend/engine/engine.ts';
import { openFilesystemBackend } from '../../backend/filesystem/filesystem_backend.ts';
import { routes } from '../routes.ts';
import {
  documentedAccess,
  newObject,
  type DocumentedAccess,
  type DocumentedRequest,
  type Prepared,
} from '../testing/documented_access.ts';
import { alice, createHarness, region, textOf } from '../testing/harness.ts';
import { knownActions } from '../../auth/actions.ts';

const silent = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
};
/** Belongs to alice's account and may do everything, but isn't its root, which bucket policies can't lock out. */
const worker: Credential = {
  ...alice,
  accessKeyId: 'AKIAWORKER',
  displayName: 'worker',
  admin: false,
  policy: [{ bucket: '*', actions: ['s3:?*'] }],
};

let basePath: string;
let backend: Engine;
let buckets = 0;

beforeAll(async () => {
  basePath = await mkdtemp(join(tmpdir(), 's3d-documented-'));
  backend = await openFilesystemBackend({ basePath, region, logger: silent });
});
afterAll(async () => {
  await backend.close();
  await rm(basePath, { recursive: true });
});

type Send = ReturnType<typeof createHarness>['send'];

const sendAs = (credential: Credential): Send =>
  createHarness({ backend, credentials: staticCredentials([alice, credential]) }).send;

/** Makes a bucket with object lock, an object `k` whose versions have a retention and a tag, and an upload to `k`. */
async function prepare(send: Send): Promise<Prepared> {
  buckets += 1;
  const bucket = `documented-${buckets}`;
  await send({
    method: 'PUT',
    target: `/${bucket}`,
    headers: { 'x-amz-bucket-object-lock-enabled': 'true' },
  });
  const headers = { ...newObject, 'x-amz-acl': 'private' };
  const made = await send({ method: 'PUT', target: `/${bucket}/k`, headers, body: 'x' });
  const started = await send({ method: 'POST', target: `/${bucket}/k?uploads`, headers: newObject });
  const uploadId = textOf(await started.text(), 'UploadId') ?? '';
  return { bucket, uploadId, versionId: made.headers.get('x-amz-version-id') ?? '' };
}

/** Sends the request. Returns whether it was denied, as a whole or for one of its keys. */
async function isDenied(
  send: Send,
  bucket: string,
  request: DocumentedRequest & { readonly as: Credential | null },
): Promise<boolean> {
  const answer = await send({ ...request, target: `/${bucket}${request.target}` });
  const text = await answer.text();
  // The answer to a HEAD has no code.
  return text === '' ? answer.status === 403 : text.includes('<Code>AccessDenied</Code>');
}

async function setPolicy(send: Send, bucket: string, ...deny: readonly object[]): Promise<void> {
  const all = { Principal: '*', Resource: [`arn:aws:s3:::${bucket}`, `arn:aws:s3:::${bucket}/*`] };
  const Statement = [
    { Effect: 'Allow', Action: 's3:*', ...all },
    ...deny.map((statement) => ({ Effect: 'Deny', ...all, ...statement })),
  ];
  const body = JSON.stringify({ Version: '2012-10-17', Statement });
  const answer = await send({ method: 'PUT', target: `/${bucket}?policy`, body });
  expect([answer.status, await answer.text()]).toEqual([204, '']);
}

const names = (list: string | undefined): string[] => list?.split(' ') ?? [];

async function checkByBucketPolicy(row: DocumentedAccess): Promise<void> {
  const send = sendAs(worker);
  const prepared = await prepare(send);
  const { bucket } = prepared;
  const request = { ...row.request(prepared), as: row.anonymous === true ? null : worker };
  const rules = [
    ...names(row.onObject).map((name) => ({ name, resource: `arn:aws:s3:::${bucket}/k` })),
    ...names(row.onBucket).map((name) => ({ name, resource: `arn:aws:s3:::${bucket}` })),
  ];
  for (const { name, resource } of rules) {
    await setPolicy(send, bucket, { Action: `s3:${name}`, Resource: resource });
    expect([`denied ${name}`, await isDenied(send, bucket, request)]).toEqual([`denied ${name}`, true]);
  }
  const [first] = rules;
  for (const [key, value] of Object.entries(row.keys?.(prepared) ?? {})) {
    const Condition = { StringEquals: { [key]: value } };
    await setPolicy(send, bucket, { Action: `s3:${first?.name}`, Condition });
    expect([`${key} = ${value}`, await isDenied(send, bucket, request)]).toEqual([`${key} = ${value}`, true]);
  }
  await setPolicy(send, bucket);
  expect(['allowed', await isDenied(send, bucket, request)]).toEqual(['allowed', false]);
}

async function checkByOwnPolicy(row: DocumentedAccess): Promise<void> {
  const prepared = await prepare(sendAs(worker));
  const needed = names(row.ownPolicy).map((name) => `s3:${name}`);
  const bucket = row.operation === 'CreateBucket' ? prepared.bucket : '';
  for (const missing of [...needed, undefined]) {
    const actions = needed.filter((name) => name !== missing);
    const as = { ...worker, policy: [{ bucket: '*', actions }] };
    const denied = await isDenied(sendAs(as), bucket, { ...row.request(prepared), as });
    expect([missing, denied]).toEqual([missing, missing !== undefined]);
  }
}

describe('the documented permissions of operations', () => {
  it('cover every operation, and no action that policies could not name', () => {
    const known = new Set(documentedAccess.map(({ operation }) => operation));
    expect([...known].sort()).toEqual([...new Set(routes.map(({ operation }) => operation.name))].sort());
    const actions = documentedAccess.flatMap((row) => [...names(row.onObject), ...names(row.onBucket)]);
    expect(actions.filter((name) => !knownActions.has(`s3:${name.toLowerCase()}`))).toEqual([]);
  });

  for (const [at, row] of documentedAccess.entries()) {
    it(`are all needed, and conditions see what is done: ${row.operation} (row ${at + 1})`, async () => {
      await (row.ownPolicy === undefined ? checkByBucketPolicy(row) : checkByOwnPolicy(row));
    }, 60_000);
  }
});
