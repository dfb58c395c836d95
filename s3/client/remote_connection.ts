import { Agent as HttpAgent } from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import { createSecureContext } from 'node:tls';
import type { BucketUse } from '../../backend/remotes/remote.ts';
import type { RemoteAccess, RemoteConnection } from '../../backend/remotes/stored_remotes.ts';
import { given } from '../../base/given.ts';
import type { Pace } from '../../base/async/pace.ts';
import { BucketClient, type BucketAccess } from './bucket_client.ts';
import { httpSender, type HttpSender } from '../../base/http/http_sender.ts';
import { S3RemoteBucket } from './remote_bucket.ts';

/** Calls that a client waits for have their own connections, so that they never queue behind a migration. */
const urgentLimits = { maxSockets: 512, idleMs: 10_000 };
const backgroundLimits = { maxSockets: 128, idleMs: 120_000 };
/** Few servers close an unused connection sooner. A write on one that is just being closed would fail. */
const keepUnusedMs = 4000;

export function connectRemote(access: RemoteAccess, pace: Pick<Pace, 'take'>): RemoteConnection {
  const urgent = withConnections(access, urgentLimits);
  const background = withConnections(access, backgroundLimits);
  const remote = access.name;
  function bucket(name: string, { isUrgent, owner }: BucketUse): S3RemoteBucket {
    return isUrgent === true
      ? new S3RemoteBucket(new BucketClient(urgent, name, owner), { remote })
      : new S3RemoteBucket(new BucketClient(background, name, owner), { remote, pace });
  }
  return { bucket, listBuckets: () => bucket('', { isUrgent: true }).listBuckets() };
}

function withConnections(
  access: RemoteAccess,
  { maxSockets, idleMs }: typeof urgentLimits,
): BucketAccess & { readonly sender: HttpSender } {
  const options = { keepAlive: true, maxSockets, timeout: keepUnusedMs };
  const agent = access.endpoint.startsWith('https:')
    ? new HttpsAgent({ ...options, secureContext: createSecureContext(given({ ca: access.ca })) })
    : new HttpAgent(options);
  return { ...access, urls: [access.endpoint], sender: httpSender({ agent, idleMs, repeatsReads: true }) };
}
