/** Remote targets. None is stored: a target is a remote together with a bucket that a replication rule names there. */
import { createHash } from 'node:crypto';
import { z } from 'zod';
import type { Bucket } from '../../../backend/backend.ts';
import { RemoteError } from '../../../backend/remotes/remote.ts';
import { openDestination } from '../../../backend/replication/destination.ts';
import { replicationOf, type Route } from '../../../backend/replication_configuration.ts';
import { given } from '../../../base/given.ts';
import { readTargetArn, targetArn, targetRemotePrefix } from '../../../s3/replication/minio_form.ts';
import type { HttpError } from '../../http/errors.ts';
import type { RemoteFields } from '../../remotes/api.ts';
import { atRemote, badRequest, notFound, unsupported } from '../refusals.ts';
import { checkedFields, fits, namedByHand, releaseRemote, storeRemote, type RemotePorts } from './remotes.ts';

/** s3d looks at each destination once a minute, which is also mc's default. */
const healthCheckNs = 60e9;
/** Time after which a listing shows a target as offline. */
const onlineMs = 3000;

export const targetBody = z.object({
  endpoint: z.string(),
  secure: z.boolean().default(false),
  credentials: z.object({
    accessKey: z.string(),
    secretKey: z.string(),
    sessionToken: z.string().default(''),
  }),
  targetbucket: z.string().regex(/^[A-Za-z0-9][\w.-]{0,254}$/, "expected a bucket's name"),
  type: z.string(),
  arn: z.string().default(''),
  region: z.string().default(''),
  path: z.string().default(''),
  api: z.string().default(''),
  storageclass: z.string().default(''),
  bandwidthlimit: z.int().default(0),
  replicationSync: z.boolean().default(false),
  healthCheckDuration: z.number().default(0),
  edge: z.boolean().default(false),
});
type Target = z.output<typeof targetBody>;

/** Makes or changes the remote of a target, and returns the target's ARN. */
export async function setTarget(
  ports: RemotePorts,
  {
    source,
    target,
    isUpdate,
  }: { readonly source: Bucket; readonly target: Target; readonly isUpdate: boolean },
): Promise<string> {
  refuseOptions(target);
  const bucket = source.name;
  if (source.settings.get('versioning') !== 'Enabled')
    throw badRequest(
      'ReplicationSourceNotVersionedError',
      `bucket ${bucket} needs versioning to be replicated`,
    );
  const fields = checkedFields({
    endpoint: `${target.secure ? 'https' : 'http'}://${target.endpoint}`,
    access_key_id: target.credentials.accessKey,
    secret_access_key: target.credentials.secretKey,
    ...given({
      region: target.region || undefined,
      // An update has the whole target, so there 0 removes the limit.
      bandwidth: target.bandwidthlimit || (isUpdate ? null : undefined),
    }),
  });
  const remote = isUpdate ? updatedRemote(source, target) : await remoteFor(ports, { source, fields });
  const route = { bucket, remote, destination: target.targetbucket };
  await atRemote('XMinioAdminReplicationRemoteConnectionError', () =>
    storeRemote(ports, {
      name: remote,
      fields,
      bucket: route.destination,
      use: `the replication of bucket ${bucket}`,
      trial: (engine) => openDestination(engine, { route, source, signal: undefined, isUrgent: true }),
    }),
  );
  return targetArn(route);
}

function refuseOptions(target: Target): void {
  const refusals: readonly (readonly [boolean, string])[] = [
    [target.type !== 'replication', 'has remote targets only for replication'],
    [target.replicationSync, 'replicates only in the background; leave out --sync'],
    [!['', 'auto', 'on'].includes(target.path), "always has a remote's bucket in the path; leave out --path"],
    [!['', 's3v4'].includes(target.api.toLowerCase()), 'signs for remotes only with version 4'],
    [
      ![0, healthCheckNs].includes(target.healthCheckDuration),
      'looks at each destination once a minute; leave out --healthcheck-seconds',
    ],
    [target.credentials.sessionToken !== '', 'needs a permanent key for a remote'],
    [target.storageclass !== '', 'takes the storage class from the rule, not from the target'],
    [target.edge, 'has no edge targets'],
  ];
  const refusal = refusals.find(([applies]) => applies);
  if (refusal !== undefined) throw unsupported(`s3d ${refusal[1]}`);
}

async function remoteFor(
  ports: RemotePorts,
  { source, fields }: { readonly source: Bucket; readonly fields: RemoteFields },
): Promise<string> {
  const present = replicationOf(source)?.remote;
  if (present === undefined) {
    // Another endpoint or key gives another name, so that a rule never comes to lead where its author didn't mean.
    const identity = JSON.stringify([source.name, fields.endpoint, fields.access_key_id]);
    const hash = createHash('sha256').update(identity).digest('hex').slice(0, 12);
    return (await namedByHand(ports, fields)) ?? targetRemotePrefix(source.name) + hash;
  }
  const remote = await ports.control.find(present);
  if (remote === undefined || fits(remote, fields)) return present;
  throw unsupported(
    `in s3d, all rules of a bucket use one endpoint and one key; bucket ${source.name} replicates to remote '${present}'`,
  );
}

function updatedRemote(source: Bucket, { arn, targetbucket }: Target): string {
  const route = targetsOf(source).find((one) => targetArn(one) === arn);
  if (route === undefined) throw noSuchTarget();
  if (route.destination !== targetbucket)
    throw unsupported("s3d can't change the bucket of a target; add a rule for the other bucket");
  return route.remote;
}

/** Returns the targets of a bucket's rules. Each is asked whether it can take replicas. */
export async function listTargets(ports: RemotePorts, source: Bucket): Promise<object[]> {
  const routes = targetsOf(source);
  const remote = routes[0] && (await ports.control.find(routes[0].remote));
  if (remote === undefined) return [];
  const { host, protocol } = new URL(remote.endpoint);
  return Promise.all(
    routes.map(async (route) => ({
      sourcebucket: source.name,
      endpoint: host,
      secure: protocol === 'https:',
      credentials: { accessKey: remote.access_key_id },
      targetbucket: route.destination,
      arn: targetArn(route),
      type: 'replication',
      path: 'auto',
      api: 's3v4',
      region: remote.region === 'us-east-1' ? undefined : remote.region,
      bandwidthlimit: remote.bandwidth ?? undefined,
      replicationSync: false,
      healthCheckDuration: healthCheckNs,
      // s3d never asks a destination for an object that it lacks.
      disableProxy: true,
      ...(await linkOf(ports, { route, source })),
    })),
  );
}

async function linkOf({ engine }: RemotePorts, of: { route: Route; source: Bucket }): Promise<object> {
  const startMs = performance.now();
  const signal = AbortSignal.timeout(onlineMs);
  try {
    await openDestination(engine, { ...of, signal, isUrgent: true });
  } catch (error) {
    if (error instanceof RemoteError || signal.aborted) return { isOnline: false };
    throw error;
  }
  const ns = Math.round((performance.now() - startMs) * 1e6);
  return { isOnline: true, lastOnline: new Date().toISOString(), latency: { curr: ns, avg: ns, max: ns } };
}

export async function removeTarget(
  ports: RemotePorts,
  { source, arn }: { readonly source: Bucket; readonly arn: string },
): Promise<void> {
  const target = readTargetArn(arn);
  if (target === undefined || (await ports.control.find(target.remote)) === undefined) throw noSuchTarget();
  if (targetsOf(source).some((route) => targetArn(route) === targetArn(target)))
    throw badRequest('XMinioAdminRemoteRemoveDisallowed', `a rule of bucket ${source.name} uses this target`);
  await releaseRemote(ports, target.remote);
}

/** Unlike `routesOf`, this includes disabled rules. */
function targetsOf(source: Bucket): Route[] {
  const { remote = '', rules = [] } = replicationOf(source) ?? {};
  const destinations = new Set(rules.map((rule) => rule.destination));
  return [...destinations].map((destination) => ({ bucket: source.name, remote, destination }));
}

function noSuchTarget(): HttpError {
  return notFound('XMinioAdminRemoteTargetNotFoundError', 'the bucket has no such remote target');
}
