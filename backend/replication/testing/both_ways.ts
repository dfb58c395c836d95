import { onTestFinished } from 'vitest';
import { encodeLifecycle } from '../../lifecycle/rules.ts';
import type { ReplicationConfiguration, ReplicationRule } from '../../replication_configuration.ts';
import { openFar } from './pair.ts';
import { inBucket, Site } from './site.ts';

type More = Pick<ReplicationConfiguration, 'readThrough' | 'comparison'> &
  Pick<ReplicationRule, 'deleteVersions'>;

/** Opens two sites with the rules of a pair. Both have the clock of the first. */
export async function openBothWays(more: More): Promise<[east: Site, west: Site]> {
  const east = await Site.open();
  onTestFinished(() => east[Symbol.asyncDispose]());
  const west = await openFar(east, 's3d');
  west.connect(east);
  for (const site of [east, west]) await setPairRules(site, more);
  for (const site of [east, west]) await site.send();
  return [east, west];
}

export function setPairRules(site: Site, { deleteVersions = false, ...more }: More): Promise<void> {
  const rule: ReplicationRule = {
    ...{ id: 'all', isEnabled: true, prefix: '', tags: [], destination: inBucket.bucket },
    ...{ deleteMarkers: true, existingObjects: true, replicaModifications: true, deleteVersions },
  };
  return site.set({ replication: JSON.stringify({ remote: 'far', rules: [rule], ...more }) });
}

/** Lets the site's objects expire after a day, and their versions after one more. */
export function expireDaily(site: Site): Promise<void> {
  const rule = { id: 'daily', enabled: true, filter: { form: 'filter' } } as const;
  const actions = { expiration: { days: 1 }, noncurrentExpiration: { days: 1 } };
  return site.set({ lifecycle: encodeLifecycle([{ ...rule, ...actions }]) });
}
