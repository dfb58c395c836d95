import { randomBytes } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { LINEAGE_FILE, LineageFile, UNREADABLE } from '../../shards/lineage_file.ts';
import { NodeFileSystem } from '../../base/files/node_file_system.ts';
import type { Logger } from '../../base/logger.ts';
import { systemClock } from '../../base/time/clock.ts';
import { Lineage, type MarkedStore, type Standing } from '../state/lineage.ts';
import { storedContents } from './content_directory.ts';
import type { LocalState } from './local_state.ts';

/** Opens the file with the lineage mark of a local directory. See `Lineage`. */
export function openLineageFile(directory: string): Promise<LineageFile> {
  return LineageFile.open(new NodeFileSystem(), directory);
}

/** Removes a damaged mark. The directory then gets a new one as if it had never had any. */
export async function removeUnreadableMark(directory: string): Promise<void> {
  if ((await (await openLineageFile(directory)).mark()) === UNREADABLE)
    await rm(join(directory, LINEAGE_FILE));
}

/** Compares the mark of a stopped store's content with its metadata, as a start does. Undefined if deletion is halted. */
export async function standingOfFiles(
  state: LocalState,
  { directory, logger }: { readonly directory: string; readonly logger: Logger },
): Promise<Standing | undefined> {
  if (state.archive?.wasConfirmed === true) await removeUnreadableMark(directory);
  const file = await openLineageFile(directory);
  const store = markedContent({
    mark: (change) => file.mark(change),
    isEmpty: async () => {
      for await (const _ of storedContents(directory)) return false;
      return true;
    },
  });
  const lineage = new Lineage({ state, clock: systemClock, randomBytes, logger });
  return (await lineage.compare([store]))?.get(store.id);
}

/** Returns the content directory as the only store of its metadata. */
export function markedContent(content: Pick<MarkedStore, 'mark' | 'isEmpty'>): MarkedStore {
  return {
    id: 0,
    name: 'the content directory',
    mark: (change) => content.mark(change),
    isEmpty: () => content.isEmpty(),
  };
}
