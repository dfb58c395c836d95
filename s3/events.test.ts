import { afterEach, beforeEach, expect, it } from 'vitest';
import { type Fixture, openFixture } from '../backend/engine/testing/fixture.ts';
import { eventJson } from '../backend/notifications/event_json.ts';
import type { ObjectChange } from '../backend/object_changes.ts';
import { createHarness, region } from './testing/harness.ts';

const rule = { id: 'r', kind: 'queue', arn: '', events: [], prefix: '', suffix: '' } as const;
let fixture: Fixture;
let change: ObjectChange;
let answer: Response;

beforeEach(async () => {
  const observe = (seen: ObjectChange) => {
    change = seen;
    return { operations: [] };
  };
  fixture = await openFixture({ region, observers: [() => observe] });
  const { send } = createHarness({ backend: fixture.engine });
  await send({ method: 'PUT', target: '/bkt', headers: { 'x-amz-acl': 'public-read-write' } });
  const form = new FormData();
  form.set('key', 'a b');
  form.set('file', new Blob(['x']));
  const encoded = new Response(form);
  const headers = Object.fromEntries(encoded.headers);
  answer = await send({ method: 'POST', target: '/bkt', headers, body: await encoded.text(), as: null });
});
afterEach(() => fixture.close());

it('the event of a form has what parsers for S3 and for MinIO read', () => {
  const ids = ['x-amz-request-id', 'x-amz-id-2'].map((name) => [name, answer.headers.get(name)] as const);
  expect(JSON.parse(eventJson(change, { rule, region }))).toMatchObject({
    EventName: 's3:ObjectCreated:Post',
    Key: 'bkt/a b',
    Records: [
      { eventSource: 'aws:s3', eventName: 'ObjectCreated:Post', responseElements: Object.fromEntries(ids) },
    ],
  });
});

it('an event without a request names the service, and its source can be chosen', () => {
  const { origin: _, ...byRule } = change;
  expect(JSON.parse(eventJson(byRule, { rule, region, source: 's3d:s3' }))).toMatchObject({
    Records: [
      {
        eventSource: 's3d:s3',
        userIdentity: { principalId: 's3.amazonaws.com' },
        requestParameters: { sourceIPAddress: 's3.amazonaws.com' },
      },
    ],
  });
});
