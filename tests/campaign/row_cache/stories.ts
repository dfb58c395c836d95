/** Sequences of writes, each of which changes what a GET of one object answers. */
import type { S3Caller } from '../../harness/s3_caller.ts';
import { makeVersionedBucket, succeed, textOf } from '../cluster/s3_calls.ts';

export interface Step {
  readonly call: Parameters<S3Caller['call']>[0];
  /** What `look` returns once the call has taken effect. */
  readonly shows: string;
}

export interface Story {
  readonly path: string;
  /** What `look` returns before the first step. */
  readonly shows: string;
  /** Returns the step with this number, from 0 on. */
  readonly step: (number: number) => Step;
}

/** Returns the object's text or the code of the refusal; undefined if the store is unavailable. */
export async function look(caller: S3Caller, path: string): Promise<string | undefined> {
  const { status, body } = await caller.call({ method: 'GET', path });
  if (status === 503) return undefined;
  return status === 200 ? body.toString() : textOf(body.toString(), 'Code');
}

function put(path: string, text: string): Step {
  return { call: { method: 'PUT', path, body: Buffer.from(text) }, shows: text };
}

function remove(path: string, shows: string): Step {
  return { call: { method: 'DELETE', path }, shows };
}

/** Each prepares a bucket with a new name. */
export const stories: Readonly<Record<string, (caller: S3Caller, bucket: string) => Promise<Story>>> = {
  async overwrites(caller, bucket) {
    const path = `/${bucket}/key`;
    await succeed(caller, { method: 'PUT', path: `/${bucket}` });
    return {
      path,
      shows: 'NoSuchKey',
      step: (at) => (at % 4 === 3 ? remove(path, 'NoSuchKey') : put(path, `${at}`)),
    };
  },
  async versions(caller, bucket) {
    const path = `/${bucket}/key`;
    await makeVersionedBucket(caller, bucket);
    return {
      path,
      shows: 'NoSuchKey',
      step: (at) => (at % 3 === 0 ? remove(path, 'NoSuchKey') : put(path, `${at}`)),
    };
  },
  async policies(caller, bucket) {
    const path = `/${bucket}/key`;
    await succeed(caller, { method: 'PUT', path: `/${bucket}` });
    await succeed(caller, put(path, 'secret').call);
    const Statement = [
      { Effect: 'Deny', Principal: '*', Action: 's3:GetObject', Resource: `arn:aws:s3:::${bucket}/*` },
    ];
    const { call } = put(`/${bucket}?policy`, JSON.stringify({ Version: '2012-10-17', Statement }));
    const step = (at: number): Step =>
      at % 2 === 0 ? { call, shows: 'AccessDenied' } : remove(`/${bucket}?policy`, 'secret');
    return { path, shows: 'secret', step };
  },
  async buckets(_caller, bucket) {
    const path = `/${bucket}/key`;
    const step = (at: number): Step => {
      if (at % 4 === 0) return { call: { method: 'PUT', path: `/${bucket}` }, shows: 'NoSuchKey' };
      if (at % 4 === 1) return put(path, `${at}`);
      return at % 4 === 2 ? remove(path, 'NoSuchKey') : remove(`/${bucket}`, 'NoSuchBucket');
    };
    return { path, shows: 'NoSuchBucket', step };
  },
};
