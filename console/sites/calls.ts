import type { Remote } from '../../admin/remotes/api.ts';
import { hasCode, isDenial } from '../api/http.ts';
import { s3 } from '../api/s3.ts';
import type { Session } from '../api/session.ts';
import { parseXml, textAt } from '../api/xml.ts';
import { listRemotes } from '../remotes/calls.ts';

/** Returns whether the remote leads to the paired site. Its key is good for nothing but the pair. */
export function isOfPair({ used_by }: Remote): boolean {
  return used_by.includes('the pair of sites');
}

/** Returns the remotes that can hold a tier or be moved in from. */
export async function listOrdinaryRemotes(session: Session): Promise<readonly Remote[]> {
  return (await listRemotes(session)).filter((remote) => !isOfPair(remote));
}

/** Returns the remote of the paired site, for an administrator. Unlike `GET /site`, it doesn't wait for that site. */
export async function remoteOfPair(session: Session): Promise<Remote | undefined> {
  return (await listRemotes(session)).find(isOfPair);
}

/** Returns whether a bucket is known to be paired. If the person may not read its rules, the server refuses the change. */
export async function isPairedBucket(session: Session, bucket: string): Promise<boolean> {
  try {
    const rules = parseXml((await s3(session, { bucket, query: { replication: '' } })).responseText);
    if (textAt(rules, 'Rule/ID') !== 'paired-site') return false;
  } catch (error) {
    if (isDenial(error) || hasCode(error, 'ReplicationConfigurationNotFoundError', 'NotImplemented'))
      return false;
    throw error;
  }
  // Anybody can give a rule that name.
  return !session.person.admin || (await remoteOfPair(session)) !== undefined;
}
