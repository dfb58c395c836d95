import { randomBytes } from 'node:crypto';
import { z } from 'zod';
import type { EngineContext } from '../../../backend/engine/context.ts';
import { readTiers, type TierRow } from '../../../backend/engine/rows/tier_rows.ts';
import { checkedTier, probeTier, TierRefusedError, type Tiers } from '../../../backend/engine/tiers/tiers.ts';
import { checkSample } from '../../../backend/engine/tiers/version_check.ts';
import { BackendError } from '../../../backend/errors.ts';
import { RemoteError } from '../../../backend/remotes/remote.ts';
import { given } from '../../../base/given.ts';
import { HttpError } from '../../http/errors.ts';
import { atRemote, badRequest, notFound, unsupported } from '../refusals.ts';
import {
  checkedFields,
  namedByHand,
  ownPrefix,
  releaseRemote,
  storeRemote,
  type RemotePorts,
} from './remotes.ts';

export type TierPorts = RemotePorts & { readonly tiers: Tiers };

const unusable = 'XMinioAdminTierBackendInvalid';
const text = z.string().default('');

const place = z.object({
  Endpoint: text,
  AccessKey: text,
  SecretKey: text,
  Bucket: text,
  Prefix: text,
  Region: text,
  StorageClass: text,
  AWSRole: z.boolean().default(false),
  AWSRoleARN: text,
  AWSRoleWebIdentityTokenFile: text,
});

export const tierBody = z.object({
  Version: z.literal('v1'),
  Type: z.string(),
  Name: z.string(),
  MinIO: place.nullish(),
  S3: place.nullish(),
});

export const tierKeyBody = z.object({ access: text, secret: text, awsrole: z.boolean().default(false) });

/** Returns where the tier is, without its key. */
export async function addTier(
  ports: TierPorts,
  body: z.output<typeof tierBody>,
): Promise<Record<string, string>> {
  const { Name: name, Type: type } = body;
  if (type !== 'minio' && type !== 's3') throw unsupported('s3d has only tiers of the types minio and s3');
  const at = type === 'minio' ? body.MinIO : body.S3;
  if (!at) throw badRequest('InvalidArgument', `the tier has no settings for the type ${type}`);
  if (at.AWSRole || at.AWSRoleARN !== '' || at.AWSRoleWebIdentityTokenFile !== '') throw noRoles();
  if (!['', 'STANDARD'].includes(at.StorageClass))
    throw unsupported("s3d writes a tier's objects in the remote's default class; leave out --storage-class");
  if ((await readTiers(ports.engine.state)).some((tier) => tier.name === name))
    throw new HttpError(`tier ${name} already exists`, { code: 'XMinioAdminTierAlreadyExists', status: 409 });
  const asked = checkedTier({ name, bucket: at.Bucket, prefix: at.Prefix });
  const fields = checkedFields({
    endpoint: at.Endpoint,
    access_key_id: at.AccessKey,
    secret_access_key: at.SecretKey,
    ...given({ region: at.Region || undefined }),
  });
  // With the random part, a request that fails can't remove the remote of one that runs beside it.
  const remote =
    (await namedByHand(ports, fields)) ??
    `${ownPrefix}${type}-${name.slice(0, 40)}-${randomBytes(4).toString('hex')}`;
  await atRemote(unusable, async () => {
    await storeRemote(ports, { name: remote, fields, bucket: at.Bucket, use: `the tier ${name}` });
    try {
      await ports.tiers.add({ ...asked, remote });
    } catch (error) {
      // After another error, the tier may still come to exist.
      if (isRefusal(error)) await releaseRemote(ports, remote);
      throw error;
    }
  });
  return { ...asked, remote, endpoint: fields.endpoint };
}

function isRefusal(error: unknown): boolean {
  if (error instanceof BackendError) return error.code === 'InvalidArgument';
  return error instanceof RemoteError || error instanceof TierRefusedError;
}

export async function listTiers({ engine, control }: TierPorts): Promise<object[]> {
  const listed = [];
  for (const tier of await readTiers(engine.state)) {
    const remote = await control.find(tier.remote);
    const type = typeOf(tier);
    const at = {
      Endpoint: remote?.endpoint,
      AccessKey: remote?.access_key_id,
      SecretKey: 'REDACTED',
      Bucket: tier.bucket,
      Prefix: tier.prefix,
      Region: remote?.region === 'us-east-1' ? undefined : remote?.region,
    };
    const none = { S3: {}, MinIO: {}, Azure: {}, GCS: {} };
    listed.push({
      Version: 'v1',
      Type: type,
      Name: tier.name,
      ...none,
      [type === 's3' ? 'S3' : 'MinIO']: at,
    });
  }
  return listed;
}

/** s3d counts only versions, so each one counts as an object too. */
export async function tierStatistics({ tiers }: TierPorts): Promise<object[]> {
  return (await tiers.list()).map((tier) => ({
    Name: tier.name,
    Type: typeOf(tier),
    Stats: { totalSize: tier.bytes, numVersions: tier.versions, numObjects: tier.versions },
  }));
}

/** Fails unless the remote works now, and nothing is wrong or unknown about the tier. */
export async function checkTier(ports: TierPorts, name: string): Promise<void> {
  const tier = await findTier(ports, name);
  await atRemote(unusable, () => tryTier(ports.engine, tier));
  const { check, ownershipProblem } = (await ports.tiers.list()).find((one) => one.name === name) ?? {};
  const problem = check?.problem ?? ownershipProblem;
  if (problem !== undefined) throw badRequest(unusable, `tier ${name}: ${problem}`);
}

export async function setTierKey(
  ports: TierPorts,
  { name, access, secret, awsrole }: z.output<typeof tierKeyBody> & { readonly name: string },
): Promise<void> {
  const tier = await findTier(ports, name);
  if (awsrole) throw noRoles();
  const { endpoint } = (await ports.control.find(tier.remote)) ?? {};
  const fields = checkedFields({ endpoint, access_key_id: access, secret_access_key: secret });
  const trial = (engine: EngineContext): Promise<void> => tryTier(engine, tier);
  await atRemote(unusable, () =>
    storeRemote(ports, { name: tier.remote, fields, bucket: tier.bucket, use: `the tier ${name}`, trial }),
  );
}

/** As in MinIO, it succeeds if there is no such tier. */
export async function removeTier(ports: TierPorts, name: string): Promise<void> {
  const tier = (await readTiers(ports.engine.state)).find((one) => one.name === name);
  if (tier === undefined) return;
  await ports.tiers.remove(name);
  await releaseRemote(ports, tier.remote);
}

/** Writes, reads and deletes an object, and reads a little of the tier's content. */
async function tryTier(engine: EngineContext, tier: TierRow): Promise<void> {
  await probeTier(engine, tier);
  const problem = await checkSample(engine, tier.name);
  if (problem !== undefined) throw badRequest(unusable, `tier ${tier.name}: ${problem}`);
}

async function findTier({ engine }: TierPorts, name: string): Promise<TierRow> {
  const tier = (await readTiers(engine.state)).find((one) => one.name === name);
  if (tier !== undefined) return tier;
  throw notFound('XMinioAdminTierNotFound', 'there is no such tier');
}

/** Both types are the same to s3d. The remote's name keeps which one was asked for. */
function typeOf({ remote }: TierRow): 'minio' | 's3' {
  return remote.startsWith(`${ownPrefix}minio-`) ? 'minio' : 's3';
}

function noRoles(): HttpError {
  return unsupported('s3d needs an access key and a secret for a tier; it assumes no role');
}
