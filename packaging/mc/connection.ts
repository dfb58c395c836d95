import { Agent } from 'node:https';
import { getCACertificates } from 'node:tls';
import { httpSender, type HttpSender } from '../../base/http/http_sender.ts';
import { BucketClient, contentMd5, type BucketAccess } from '../../s3/client/bucket_client.ts';
import { RequestError } from '../../s3/client/errors.ts';
import type { Call } from './command.ts';
import { readAuthorities, requireAlias, type Alias } from './config.ts';

/** What `ALIAS/BUCKET/KEY` names. Bucket and key may be empty. */
export interface Target {
  readonly client: BucketClient;
  readonly key: string;
}

/** Scripts sleep for as long as MinIO needs to start, so a command waits up to ten seconds more for a connection. */
const retryPausesMs = Array.from({ length: 40 }, () => 250);

export async function senderFor(call: Call, { url }: Alias): Promise<HttpSender> {
  const idleMs = 60_000;
  if (!url.startsWith('https:')) return httpSender({ idleMs });
  const isInsecure = call.has('insecure') || /^(?:1|on|true)$/.test(process.env['MC_INSECURE'] ?? '');
  const ca = [...getCACertificates(), ...(await readAuthorities(call))];
  return httpSender({ idleMs, agent: new Agent({ ca, rejectUnauthorized: !isInsecure }) });
}

/** Checks the key, and learns the store's region. */
export async function connect(call: Call, alias: Alias): Promise<BucketAccess> {
  if (alias.accessKey === '')
    throw new Error(`the alias of ${alias.url} has no key; give it one with 'mc alias set'`);
  const access = {
    ...{ urls: [alias.url], ca: undefined, sender: await senderFor(call, alias), retryPausesMs },
    ...{ accessKeyId: alias.accessKey, secretAccessKey: alias.secretKey, region: 'us-east-1' },
  };
  const ask = { method: 'GET', query: { versioning: '' } } as const;
  const probe = (region: string): BucketClient => new BucketClient({ ...access, region }, 'probe-of-mc');
  const first = probe(access.region);
  const { status, body } = await first.retrying(() => first.exchange(ask));
  const region = /<Region>([^<]+)</.exec(body.toString('latin1'))?.[1] ?? access.region;
  if (status !== 404) await unless(['NoSuchBucket', 'AccessDenied'], probe(region).send(ask));
  return { ...access, region };
}

export async function openTarget(call: Call, target: string): Promise<Target> {
  const [, bucket = '', ...path] = target.split('/');
  const access = await connect(call, await requireAlias(call, target));
  return { client: new BucketClient(access, bucket), key: path.join('/') };
}

/** Like `openTarget`, for a target that must name a bucket or something in it. */
export async function openPath(call: Call, target: string): Promise<Target> {
  const opened = await openTarget(call, target);
  if (opened.client.bucket === '') throw new Error(`'${target}' names no bucket`);
  return opened;
}

export async function openBucket(call: Call, target: string): Promise<BucketClient> {
  const { client, key } = await openPath(call, target);
  if (key !== '') throw new Error(`'${target}' must be ALIAS/BUCKET`);
  return client;
}

/** Returns undefined if the request fails with one of these codes. */
export async function unless<T>(codes: readonly string[], request: Promise<T>): Promise<T | undefined> {
  try {
    return await request;
  } catch (error) {
    if (error instanceof RequestError && codes.includes(error.code)) return undefined;
    throw error;
  }
}

export async function readSetting(client: BucketClient, name: string): Promise<string | undefined> {
  const absent = ['NoSuchBucketPolicy', 'NoSuchLifecycleConfiguration'];
  return (await unless(absent, client.send({ method: 'GET', query: { [name]: '' } })))?.text;
}

export async function writeSetting(
  client: BucketClient,
  [name, text]: readonly [string, string],
): Promise<void> {
  const body = Buffer.from(text);
  await client.send({ method: 'PUT', query: { [name]: '' }, headers: contentMd5(body), body });
  process.stdout.write(`The ${name} of bucket ${client.bucket} is set.\n`);
}
