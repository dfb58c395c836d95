import { isOnLocalFileSystem } from '../files/local_file_system.ts';
import { requireUnlocked } from './level_store.ts';
import { DirectoryLockedError } from './lock_holder.ts';
import { atAGlance, claim, isLocalOrNobody } from './owner_claim.ts';
import { OwnerFile, readOwnerOf, type OwnerRecord } from './owner_file.ts';
import { findOwner } from './owner_process.ts';

/**
 * Waits for the silent owners of several directories at the same time, so that `Ownership.take` needn't wait for one after
 * the other. It leaves all other directories, and all errors of disks, to `take`. If one owner is alive, all keep their
 * directories.
 * @throws DirectoryLockedError
 */
export async function outwaitOwners(directories: readonly string[]): Promise<void> {
  const looks = await Promise.allSettled(directories.map(silentOwnerOf));
  const silent = looks.flatMap((look) => (look.status === 'fulfilled' ? (look.value ?? []) : []));
  const claims = await Promise.allSettled(
    (refusalAmong(looks) === undefined ? silent : []).map(async ({ directory, owner }) => {
      const file = await OwnerFile.open(directory);
      try {
        await claim(file, { hasLock: false });
        return { file, owner };
      } catch (error) {
        await file.close();
        throw error;
      }
    }),
  );
  const refusal = refusalAmong([...looks, ...claims]);
  const leave = async (file: OwnerFile, owner: OwnerRecord): Promise<void> => {
    if (!file.isOwn(await file.read())) return;
    await (refusal === undefined ? file.write('free', { wasSeized: true }) : file.putBack(owner));
  };
  const claimed = claims.flatMap((one) => (one.status === 'fulfilled' ? one.value : []));
  await Promise.allSettled(claimed.map(({ file, owner }) => leave(file, owner).finally(() => file.close())));
  if (refusal !== undefined) throw refusal;
}

/** Returns the owner of a directory if only its silence can show that it has ended. */
async function silentOwnerOf(
  directory: string,
): Promise<{ readonly directory: string; readonly owner: OwnerRecord } | undefined> {
  const owner = await atAGlance(readOwnerOf(directory));
  if (typeof owner !== 'object' || owner.state === 'free') return undefined;
  if (isLocalOrNobody(owner) && (await isOnLocalFileSystem(directory))) return undefined;
  if ((await findOwner(owner)) !== 'unknown') return undefined;
  await requireUnlocked(directory);
  return { directory, owner };
}

function refusalAmong(results: readonly PromiseSettledResult<unknown>[]): DirectoryLockedError | undefined {
  const errors = results.map((result): unknown => (result.status === 'rejected' ? result.reason : undefined));
  return errors.find((error) => error instanceof DirectoryLockedError);
}
