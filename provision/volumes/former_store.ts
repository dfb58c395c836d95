/** Keeps an empty replacement of a store's first disks from becoming a new store, which would look like the loss of all data. */
import { UsageError } from '../../server/errors.ts';
import type { Reporter } from '../reporter.ts';
import { findMountedStore } from './other_mounts.ts';
import { findRememberedStore } from './remembered_growth.ts';

/**
 * Takes the folders of a line that has no store.
 * @throws UsageError if one of them was a disk of a store that may still live on other disks of this host
 */
export async function refuseFormerDisks(
  paths: readonly string[],
  { say, takesHosts }: { readonly say: Reporter['note']; readonly takesHosts: boolean },
): Promise<void> {
  const mounted = takesHosts ? undefined : await findMountedStore(paths, say);
  const found = mounted ?? (await findRememberedStore(paths, say));
  if (found === undefined) return;
  const { living, unreadable = [], line, wayOut } = found;
  const data =
    living.length > 0
      ? `still has its data on ${living.join(', ')}`
      : `may still have its data on ${unreadable.join(', ')}, which can't be read`;
  throw new UsageError(
    `no new store is made in ${paths.join(', ')}, because the store that was there ${data}; name all its disks on the line, also an empty one: ${line}. To make a separate store, ${wayOut}`,
  );
}
