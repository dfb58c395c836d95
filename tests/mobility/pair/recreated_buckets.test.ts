/** East deletes a bucket and creates it again, while west may still have versions in it. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { BackendError } from '../../../backend/errors.ts';
import { readPairStatus } from '../../../control/sites/status.ts';
import { World } from '../world.ts';
import { changeBucket } from './clients.ts';
import { adminOf, PairedSite } from './site.ts';

const { signal } = new AbortController();
const key = adminOf('1');
const deny = { Effect: 'Deny', Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::fixed/*' };
const allow = { ...deny, Effect: 'Allow', Action: 's3:PutObject', Principal: { AWS: '222222222222' } };

const policy = (...Statement: object[]) => JSON.stringify({ Version: '2012-10-17', Statement });
const block = (name: string) =>
  `<PublicAccessBlockConfiguration><${name}>true</${name}></PublicAccessBlockConfiguration>`;

async function change(site: PairedSite, request: string, body = '') {
  expect((await site.send(request, { key, body })).status, request).toBeLessThan(300);
}

async function setting(site: PairedSite, name: string) {
  const { status, body } = await site.send(`GET /fixed?${name}`, { key });
  return status === 404 ? undefined : body.toString();
}

function addRule(site: PairedSite) {
  const step = { at: 'east', do: 'lifecycle', bucket: 'fixed', prefixes: ['a'] } as const;
  return changeBucket(site, step, { account: '1', versions: [] });
}

async function pairWith(oldPolicy?: string) {
  const world = new World({ seed: 1 });
  const [east, west] = [await PairedSite.open(world), await PairedSite.open(world)];
  for (const site of [east, west]) onTestFinished(() => site[Symbol.asyncDispose]());
  const pair = () =>
    east.sites.pair(
      {
        ...{ name: 'west', endpoint: west.endpoint, own_name: 'east', own_endpoint: east.endpoint },
        ...{ access_key_id: key.accessKeyId, secret_access_key: key.secretAccessKey },
      },
      signal,
    );
  await pair();
  const exchange = async () => {
    for (const site of [east, west, east, west, east, west, east, west]) {
      world.nowMs += 11_000;
      await site.sites.exchange.round(signal);
    }
  };
  const recreate = async (between: () => Promise<void> = exchange) => {
    await change(east, 'DELETE /fixed');
    await between();
    world.nowMs += 1;
    await change(east, 'PUT /fixed');
  };
  /** Returns the setting that both sites have in the end. */
  const settled = async (name: string) => {
    await exchange();
    expect(await readPairStatus(west.sites.own, signal)).toMatchObject({ settings_equal: true });
    expect(await setting(east, name)).toBe(await setting(west, name));
    return setting(west, name);
  };
  if (oldPolicy !== undefined) await change(east, 'PUT /fixed?policy', oldPolicy);
  await change(east, 'PUT /fixed?publicAccessBlock', block('RestrictPublicBuckets'));
  await exchange();
  return { east, west, exchange, recreate, settled, pair };
}

it.each(['both sites', 'one site', 'no site'])(
  'keeps only what protects, if %s noticed the deletion',
  async (who) => {
    const { east, west, exchange, recreate, settled } = await pairWith(policy(deny, allow));
    await addRule(east);
    await exchange();
    await change(west, 'PUT /fixed/k');
    await recreate(async () => {
      if (who !== 'no site') await (who === 'one site' ? east.sites.exchange.round(signal) : exchange());
    });
    expect(await settled('policy')).toBe(policy(deny));
    expect(await settled('publicAccessBlock')).toContain('<RestrictPublicBuckets>true');
    expect(await settled('lifecycle')).toBeUndefined();
    expect((await west.send('GET /fixed/k', { key })).status).toBe(403);
    expect(JSON.stringify(await readPairStatus(west.sites.own, signal))).toContain(
      'bucket fixed, which was deleted and created again: policy, public-access-block',
    );
  },
);

it('keeps nothing of a bucket that is empty at both sites', async () => {
  const { east, recreate, settled } = await pairWith(policy(deny));
  await recreate(() => Promise.resolve());
  await change(east, 'PUT /fixed?policy', policy(allow));
  expect(await settled('policy')).toBe(policy(allow));
  expect(await settled('publicAccessBlock')).toBeUndefined();
});

it('keeps a grant that both buckets have', async () => {
  const { east, west, recreate, settled } = await pairWith(policy(deny, allow));
  await change(west, 'PUT /fixed/k');
  await recreate(() => Promise.resolve());
  await change(east, 'PUT /fixed?policy', policy(deny, allow));
  expect(await settled('policy')).toBe(policy(deny, allow));
});

it.each(['old', 'new'])(
  "keeps the %s bucket's grants and rules away from the other's objects",
  async (which) => {
    const { east, west, recreate, settled } = await pairWith();
    const open = async (site: PairedSite) => {
      await change(site, 'PUT /fixed?policy', policy(allow));
      await change(site, 'PUT /fixed?publicAccessBlock', block('BlockPublicAcls'));
      await addRule(site);
    };
    await change(west, 'PUT /fixed/k');
    if (which === 'old') await open(west);
    await recreate();
    if (which === 'new') await open(east);
    expect(await settled('policy')).toBeUndefined();
    expect(await settled('lifecycle')).toBeUndefined();
    expect(await settled('publicAccessBlock')).toContain(
      `<${which === 'old' ? 'BlockPublicAcls' : 'RestrictPublicBuckets'}>true`,
    );
  },
);

it('takes the settings that come after the exchange', async () => {
  const { east, west, exchange, recreate, settled } = await pairWith(policy(deny));
  await change(west, 'PUT /fixed/k');
  await recreate();
  await exchange();
  await change(east, 'PUT /fixed?policy', policy(allow));
  expect(await settled('policy')).toBe(policy(allow));
});

it('keeps the variables of a Deny beside a new policy without a version', async () => {
  const { east, west, exchange, recreate } = await pairWith(
    policy({ ...deny, Resource: 'arn:aws:s3:::fixed/${aws:PrincipalAccount}/*' }),
  );
  await change(west, 'PUT /fixed/1/k');
  await recreate();
  await change(
    east,
    'PUT /fixed?policy',
    JSON.stringify({ Statement: [{ ...deny, Action: 's3:PutObjectTagging' }] }),
  );
  await exchange();
  expect((await west.send('GET /fixed/1/k', { key })).status).toBe(403);
});

it.each(['before', 'after'])('keeps the Deny in a crash %s the new bucket is applied', async (when) => {
  const { east, west, recreate, settled } = await pairWith(policy(deny, allow));
  await change(west, 'PUT /fixed/k');
  await recreate();
  await east.sites.exchange.round(signal);
  const { buckets } = west.sites.own;
  const apply = buckets.apply.bind(buckets);
  vi.spyOn(buckets, 'apply').mockImplementationOnce(async (arrivals) => {
    if (when === 'after') await apply(arrivals);
    throw new Error('crash');
  });
  await expect(west.sites.exchange.round(signal)).rejects.toThrow('crash');
  await west.restart();
  expect(await settled('policy')).toBe(policy(deny));
});

it('takes a creation at both sites for one bucket', async () => {
  const { east, west, recreate, settled } = await pairWith();
  await recreate();
  await change(west, 'PUT /fixed');
  await change(west, 'PUT /fixed?policy', policy(deny));
  await change(west, 'PUT /fixed/k');
  east.isReachable = false;
  await west.sites.exchange.round(signal);
  east.isReachable = true;
  await east.sites.exchange.round(signal);
  expect(await setting(east, 'policy')).toBe(policy(deny));
  await change(east, 'PUT /fixed?policy', policy(allow));
  expect(await settled('policy')).toBe(policy(allow));
});

it('keeps later settings of the new bucket while one of its first settings is refused', async () => {
  const { east, west, exchange, recreate } = await pairWith();
  const tags = (value: string) =>
    `<Tagging><TagSet><Tag><Key>k</Key><Value>${value}</Value></Tag></TagSet></Tagging>`;
  await change(east, 'PUT /fixed?tagging', tags('old'));
  await exchange();
  west.checkSetting = ({ name }) => {
    if (name === 'tagging') throw new BackendError('InvalidArgument', 'refused');
  };
  await recreate(() => Promise.resolve());
  await change(east, 'PUT /fixed?tagging', tags('new'));
  await exchange();
  await change(west, 'PUT /fixed?policy', policy(allow));
  await exchange();
  expect(await setting(west, 'tagging')).toContain('old');
  expect(await setting(west, 'policy')).toBe(policy(allow));
});

it("takes no recreation in an earlier pair for one of today's bucket", async () => {
  const { east, west, exchange, recreate, settled, pair } = await pairWith();
  await recreate();
  await exchange();
  const backup = new Map(east.machine.state.rows);
  await east.sites.unpair({ force: true, signal });
  await exchange();
  await pair();
  await change(west, 'PUT /fixed?policy', policy(allow));
  await exchange();
  await east.restart(backup);
  await pair();
  expect(await settled('policy')).toBe(policy(allow));
});
