/** MinIO keeps an address and a key in each target and tier. Here they are a remote, which these functions find or make. */
import type { EngineContext } from '../../../backend/engine/context.ts';
import { RemoteError } from '../../../backend/remotes/remote.ts';
import { ControlRefusedError } from '../../../control/refused_error.ts';
import { validBody } from '../../http/validation.ts';
import { remotes as api, type Remote, type RemoteFields } from '../../remotes/api.ts';
import { checkedEndpoint } from '../../../control/remotes/checks.ts';
import { probeRemote } from '../../../control/remotes/probe.ts';
import { badRequest, unsupported } from '../refusals.ts';
import type { RemoteControl } from '../../../control/remotes/remote_control.ts';

export type RemotePorts = { readonly control: RemoteControl; readonly engine: EngineContext };

/** Remotes with this prefix were made for one target or tier, and are removed with it. */
export const ownPrefix = 'mc-';

/** Checks the fields as `POST /remotes` does. */
export function checkedFields(fields: object): RemoteFields {
  const valid = validBody(fields, {
    ...api['POST /remotes'],
    body: api['POST /remotes'].body.omit({ name: true }),
  }) as RemoteFields;
  return { ...valid, endpoint: checkedEndpoint(valid.endpoint) };
}

export function fits(remote: Remote, fields: RemoteFields): boolean {
  return remote.endpoint === fields.endpoint && remote.access_key_id === fields.access_key_id;
}

/** Returns the remote that an administrator has made for this endpoint and key. Only such a one can have a CA. */
export async function namedByHand(
  { control }: RemotePorts,
  fields: RemoteFields,
): Promise<string | undefined> {
  return (await control.list()).find((one) => !one.name.startsWith(ownPrefix) && fits(one, fields))?.name;
}

/**
 * Adds or changes a remote, but only after the fields have passed a trial. So a mistyped secret stops nothing that works.
 * @param wanted.use the use on whose behalf this happens, as in `Remote.used_by`
 * @param wanted.trial gets an engine whose remote has the new fields
 * @throws RemoteError if the trial fails
 */
export async function storeRemote(
  { control, engine }: RemotePorts,
  wanted: {
    readonly name: string;
    readonly fields: RemoteFields;
    readonly bucket: string;
    readonly use: string;
    readonly trial?: (engine: EngineContext) => Promise<unknown>;
  },
): Promise<void> {
  const { name, bucket } = wanted;
  const before = await control.find(name);
  if (before !== undefined) refuseSharedChange(before, wanted);
  const probe = async (fields: RemoteFields): ReturnType<typeof probeRemote> =>
    probeRemote(await control.trial(name, fields), { remote: name, bucket });
  const first = await probe(wanted.fields);
  const region = wanted.fields.region ?? before?.region ?? first.region ?? 'us-east-1';
  const fields = { ...wanted.fields, region };
  const { test } = first.region === region ? await probe(fields) : first;
  if (!test.ok) {
    const message = [test.problem, test.advice].filter((part) => part !== null).join('; ');
    throw new RemoteError(message, { code: 'InvalidRemote', isTransient: false });
  }
  await wanted.trial?.({ ...engine, remotes: await control.trial(name, fields) });
  await (before === undefined ? control.add(name, fields) : control.update(name, fields));
}

/** The trial covers one bucket, and says nothing about what else needs the remote. */
function refuseSharedChange(
  before: Remote,
  { fields, use }: { readonly fields: RemoteFields; readonly use: string },
): void {
  const advice = `change it with 's3d admin remote set ${before.name}'`;
  if (before.endpoint !== fields.endpoint)
    throw unsupported(`remote '${before.name}' has another endpoint; ${advice}`);
  const others = before.used_by.filter((one) => one !== use);
  const { bandwidth = before.bandwidth, region = before.region } = fields;
  const isSame = fits(before, fields) && bandwidth === before.bandwidth && region === before.region;
  if (others.length > 0 && !isSame)
    throw badRequest(
      'RemoteInUse',
      `remote '${before.name}' is also used by ${others.join(', ')}; ${advice}`,
    );
}

/** Removes a remote with its secret, if this API has made it and nothing needs it. */
export async function releaseRemote({ control }: RemotePorts, name: string): Promise<void> {
  if (!name.startsWith(ownPrefix)) return;
  try {
    await control.remove(name);
  } catch (error) {
    const isExpected =
      (error instanceof ControlRefusedError && error.code === 'RemoteInUse') ||
      (error instanceof RemoteError && error.code === 'NoSuchRemote');
    if (!isExpected) throw error;
  }
}
