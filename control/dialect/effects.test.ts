import { expect, onTestFinished, test, vi } from 'vitest';
import { openStores, put, read } from '../../backend/migration/testing/stores.ts';
import type { DialectName } from '../../base/dialect/dialect.ts';
import { adminOf, PairedSite } from '../../tests/mobility/pair/site.ts';
import { World } from '../../tests/mobility/world.ts';
import { findEffects } from './effects.ts';

const key = adminOf('1');

async function open() {
  const site = await PairedSite.open(new World({ seed: 1 }));
  onTestFinished(() => site[Symbol.asyncDispose]());
  const { own } = site.sites;
  const lines = async (to: DialectName) =>
    (await findEffects(own, { to, signal: new AbortController().signal })).flatMap(({ kind, examples }) =>
      examples.map((example) => `${kind} ${example}`),
    );
  return { site, engine: own.engine, lines };
}

test('lists ACLs and policies with what they open or close in each direction', async () => {
  const { site, lines } = await open();
  for (const name of ['public', 'private']) await site.send(`PUT /fixed/${name}`, { key });
  const grantee =
    '<Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="Group"><URI>http://acs.amazonaws.com/groups/global/AllUsers</URI></Grantee>';
  const body = `<AccessControlPolicy><Owner><ID>1</ID></Owner><AccessControlList><Grant>${grantee}<Permission>READ</Permission></Grant></AccessControlList></AccessControlPolicy>`;
  await site.send('PUT /fixed/public?acl=', { key, body });
  expect(await lines('minio')).toEqual(['closes fixed/public']);
  expect(await lines('aws')).toEqual(['opens fixed/public']);

  const Statement = [
    { Effect: 'Deny', Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::fixed/*' },
  ];
  await site.send('PUT /fixed?policy=', { key, body: JSON.stringify({ Version: '2012-10-17', Statement }) });
  expect((await lines('minio'))[0]).toMatch(
    /^opens the policy of bucket 'fixed': its Deny no longer applies/,
  );
  expect((await lines('aws'))[0]).toMatch(/^opens .* no longer denies .*s3:GetObjectVersion/i);
});

test('lists the uploads that would expire, and says so if it has not seen all', async () => {
  const { site, engine, lines } = await open();
  await site.send('POST /fixed/big?uploads=', { key });
  expect(await lines('minio')).toEqual([]);
  Object.assign(engine, { staleUploadMs: -1 });
  expect(await lines('minio')).toEqual([expect.stringContaining('deletes fixed/big')]);
  expect(await lines('aws')).toEqual([]);
  vi.spyOn(engine, 'monotonicMs').mockReturnValueOnce(0).mockReturnValue(60_000);
  expect(await lines('minio')).toEqual([expect.stringContaining('unchecked')]);
});

test('a moving bucket is unchecked, except while its verification holds', async () => {
  const { context, source, here, start, run, verify } = await openStores();
  const change = { to: 'minio', signal: new AbortController().signal } as const;
  const kinds = async () =>
    (await findEffects({ engine: context, state: context.state }, change)).map(({ kind }) => kind);
  await start();
  await run();
  expect(await kinds()).toEqual(['unchecked']);
  await verify();
  expect(await kinds()).toEqual([]);
  await put(source, 'late');
  await read(here, 'late');
  expect(await kinds()).toEqual(['unchecked']);
});
