import { expect, it } from 'vitest';
import { canonicalPath, canonicalQuery } from '../../auth/canonical.ts';
import type { HttpSender } from '../../base/http/http_sender.ts';
import { splitTarget } from '../http/target.ts';
import { BucketClient } from './bucket_client.ts';

it('sends paths and queries in the spelling that it signs', async () => {
  const key = `${String.fromCharCode(...Array.from({ length: 95 }, (_, i) => 32 + i))}/..//%2Aé中😀`;
  let target = '';
  const sender: HttpSender = ({ path }) => {
    target = path;
    return Promise.reject(new Error('no store'));
  };
  const access = {
    urls: ['https://s3.test'],
    ca: undefined,
    region: 'r',
    accessKeyId: 'a',
    secretAccessKey: 's',
  };
  const client = new BucketClient({ ...access, sender }, 'photos');
  await expect(client.send({ method: 'GET', key, query: { prefix: key } })).rejects.toThrow('no store');
  const { rawPath, rawQuery } = splitTarget(target);
  expect(decodeURIComponent(target)).toBe(`/photos/${key}?prefix=${key}`);
  expect(rawPath).toBe(canonicalPath(rawPath, 's3'));
  expect(rawQuery).toBe(canonicalQuery(rawQuery, { omitSignature: false }));
});
