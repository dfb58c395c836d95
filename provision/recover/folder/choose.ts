/** Decides where the rows of one database come from. */
import { Draft, finishReplacement } from '../../../backend/filesystem/archive/draft.ts';
import type { ArchivedPlace } from '../../../backend/filesystem/archive/compare.ts';
import type { LocalDatabases } from '../../../backend/filesystem/backup.ts';
import { LevelStore } from '../../../base/level/level_store.ts';
import type { CheckedBackup } from '../../database/backup.ts';
import type { RecoverOptions } from '../options.ts';
import { draftBackup, draftMoment, draftNewest, openIfIntact, type Origin } from './drafts.ts';

/** One of the two databases: as it is, or with the draft that is to replace it. */
interface Chosen {
  readonly directory: string;
  readonly level: LevelStore;
  readonly replacement?: { readonly draft: Draft; readonly origin: Origin };
}

/** Opens a database, or fills a draft for it. `held` closes them. */
export async function choose(
  { wanted, workFolder }: Pick<RecoverOptions, 'wanted' | 'workFolder'>,
  of: {
    readonly name: keyof LocalDatabases;
    readonly place: ArchivedPlace;
    readonly backup: CheckedBackup | undefined;
    readonly held: AsyncDisposableStack;
  },
): Promise<Chosen> {
  const { name, place, backup, held } = of;
  const { directory } = place;
  await finishReplacement(directory);
  let draft: Draft | undefined;
  held.defer(async () => draft?.[Symbol.asyncDispose]());
  const newDraft = async (): Promise<Draft> => {
    await draft?.[Symbol.asyncDispose]();
    return (draft = await Draft.create(directory));
  };
  const { to = 'latest', chain } = wanted.moment ?? {};
  let origin: Origin;
  if (backup !== undefined && wanted.backup !== undefined) {
    origin = await draftBackup(await newDraft(), { place, name, file: wanted.backup, backup });
  } else if (to !== 'latest') {
    // The two archives count their chains apart.
    origin = await draftMoment(await newDraft(), {
      place,
      toMs: to,
      chain: name === 'state' ? chain : undefined,
    });
  } else {
    const found = await openIfIntact(place);
    if (found instanceof LevelStore) return { directory, level: held.adopt(found, (level) => level.close()) };
    origin = await draftNewest(place, { fault: found, newDraft, workFolder });
  }
  if (draft === undefined) throw new Error('each origin has filled a draft');
  await draft.flush();
  return { directory, level: draft.level, replacement: { draft, origin } };
}
