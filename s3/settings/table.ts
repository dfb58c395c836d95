import type { BucketSetting } from '../../backend/backend.ts';
import { bucketAcl } from './acl.ts';
import { cors } from './cors.ts';
import { encryption } from './encryption.ts';
import { migration, site, watch } from './internal.ts';
import { lifecycle } from './lifecycle.ts';
import { logging } from './logging.ts';
import { notification } from './notification.ts';
import { objectLock } from './object_lock.ts';
import { ownership } from './ownership.ts';
import { policy } from './policy.ts';
import { publicAccessBlock } from './public_access_block.ts';
import { quota } from './quota.ts';
import { replication } from './replication.ts';
import { requestPayment } from './request_payment.ts';
import { tagging } from './tagging.ts';
import { unversioned } from './unversioned.ts';
import { noMfaDelete, versioning } from './versioning.ts';
import { website } from './website.ts';
import type { LocalSetting, ServedSetting } from './setting.ts';

/** All bucket settings, in the order of their routes. A name without a row here doesn't compile. */
export const settingTable: Readonly<Record<BucketSetting, ServedSetting | LocalSetting>> = {
  cors,
  encryption,
  lifecycle,
  logging,
  notification,
  'object-lock': objectLock,
  ownership,
  'public-access-block': publicAccessBlock,
  replication,
  'request-payment': requestPayment,
  tagging,
  website,
  versioning,
  unversioned,
  'no-mfa-delete': noMfaDelete,
  acl: bucketAcl,
  policy,
  quota,
  migration,
  site,
  watch,
};

export const servedSettings = Object.values(settingTable).filter((setting) => 'subresource' in setting);

/** Returns all settings in an order. Those that it doesn't name come between `first` and `last`, so none is left out. */
export function settingsInOrder(
  first: readonly BucketSetting[],
  last: readonly BucketSetting[] = [],
): (ServedSetting | LocalSetting)[] {
  const others = Object.values(settingTable).filter(({ name }) => ![...first, ...last].includes(name));
  return [...first.map((name) => settingTable[name]), ...others, ...last.map((name) => settingTable[name])];
}
