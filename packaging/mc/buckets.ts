/** Commands that make buckets, and change their settings. */
import { randomUUID } from 'node:crypto';
import { mkdir } from 'node:fs/promises';
import type { BucketClient } from '../../s3/client/bucket_client.ts';
import { element, parent, root } from '../../s3/xml/write.ts';
import { accessOf, isForEverybody, withAccess, type Statement } from './anonymous.ts';
import { readDocument, say, type Call, type Command } from './command.ts';
import { findAlias } from './config.ts';
import { openBucket, openPath, readSetting, unless, writeSetting } from './connection.ts';
import { asFolder } from './objects.ts';

export const bucketCommands: readonly Command[] = [
  {
    names: ['mb'],
    usage: 'TARGET...',
    flags: ['ignore-existing,p', 'with-lock,l', 'with-versioning', 'region='],
    run: async (call) => {
      // A bucket that exists must not keep the others from being made.
      const results = await Promise.allSettled(call.args.map((target) => makeBucket(call, target)));
      for (const result of results) if (result.status === 'rejected') throw result.reason;
    },
  },
  { names: ['anonymous set', 'policy set'], usage: 'ACCESS TARGET', run: setAccess },
  {
    names: ['anonymous get', 'policy get'],
    usage: 'TARGET',
    run: async (call) => {
      const { client, key: prefix } = await openPath(call, call.args[0] ?? '');
      const word = accessOf((await readPolicy(client)).Statement, { bucket: client.bucket, prefix });
      say(`Anonymous access is \`${word}\`.`);
    },
  },
  {
    names: ['anonymous set-json', 'policy set-json'],
    usage: 'FILE TARGET',
    run: async (call) => {
      const [file = '', target = ''] = call.args;
      await writeSetting(await openBucket(call, target), ['policy', await readDocument(file)]);
    },
  },
  ...Object.entries({ enable: 'Enabled', suspend: 'Suspended' }).map(([word, status]): Command => ({
    names: [`version ${word}`],
    usage: 'TARGET',
    run: async (call) => setVersioning(await openBucket(call, call.args[0] ?? ''), status),
  })),
  {
    names: ['cors set'],
    usage: 'TARGET FILE',
    run: async (call) => {
      const [target = '', file = ''] = call.args;
      await writeSetting(await openBucket(call, target), ['cors', await readDocument(file)]);
    },
  },
  {
    names: ['ilm rule add', 'ilm add'],
    usage: 'TARGET',
    flags: ['prefix=', 'expire-days=', 'expiry-days=', 'noncurrent-expire-days=', 'expire-delete-marker'],
    run: addRule,
  },
];

async function makeBucket(call: Call, target: string): Promise<void> {
  const isPlain = !call.has('with-lock') && !call.has('with-versioning');
  if (isPlain && (await findAlias(call, target)) === undefined) {
    await mkdir(target, { recursive: true });
    say(`The folder ${target} is made, because the name begins with no alias.`);
    return;
  }
  const { client, key } = await openPath(call, target);
  const region = call.text('region') ?? 'us-east-1';
  const place = root('CreateBucketConfiguration', element('LocationConstraint', region));
  const headers = call.has('with-lock') ? { 'x-amz-bucket-object-lock-enabled': 'true' } : {};
  await unless(
    call.has('ignore-existing') || key !== '' ? ['BucketAlreadyOwnedByYou'] : [],
    client.send({ method: 'PUT', headers, body: Buffer.from(region === 'us-east-1' ? '' : place) }),
  );
  if (key !== '') await client.send({ method: 'PUT', key: asFolder(key), body: Buffer.alloc(0) });
  say(`The bucket ${target} is made.`);
  if (call.has('with-versioning')) await setVersioning(client, 'Enabled');
}

function setVersioning(client: BucketClient, status: string): Promise<void> {
  return writeSetting(client, ['versioning', root('VersioningConfiguration', element('Status', status))]);
}

async function readPolicy(client: BucketClient): Promise<{ readonly Statement: Statement[] }> {
  const text = (await readSetting(client, 'policy')) ?? '{"Version": "2012-10-17"}';
  const policy = JSON.parse(text) as { Statement?: Statement | Statement[] };
  return { ...policy, Statement: [policy.Statement ?? []].flat() };
}

async function setAccess(call: Call): Promise<void> {
  const [word = '', target = ''] = call.args;
  const { client, key: prefix } = await openPath(call, target);
  const policy = await readPolicy(client);
  const statements = withAccess(policy.Statement, { word, bucket: client.bucket, prefix });
  if (statements.length === 0) await client.send({ method: 'DELETE', query: { policy: '' } });
  else await writeSetting(client, ['policy', JSON.stringify({ ...policy, Statement: statements })]);
  if (['none', 'private'].includes(word) && statements.some(isForEverybody))
    say("warning: other statements of the bucket's policy still give rights to everybody");
}

async function addRule(call: Call): Promise<void> {
  const { client, key } = await openPath(call, call.args[0] ?? '');
  const unlessEmpty = (name: string, content: string): string =>
    content === '' ? '' : parent(name, content);
  const days = element('Days', call.text('expire-days') ?? call.text('expiry-days'));
  const rule = parent(
    'Rule',
    element('ID', randomUUID()),
    element('Status', 'Enabled'),
    parent('Filter', element('Prefix', call.text('prefix') ?? key)),
    unlessEmpty('Expiration', days + element('ExpiredObjectDeleteMarker', call.text('expire-delete-marker'))),
    unlessEmpty(
      'NoncurrentVersionExpiration',
      element('NoncurrentDays', call.text('noncurrent-expire-days')),
    ),
  );
  const before = (await readSetting(client, 'lifecycle')) ?? root('LifecycleConfiguration');
  const end = before.lastIndexOf('</');
  await writeSetting(client, ['lifecycle', before.slice(0, end) + rule + before.slice(end)]);
}
