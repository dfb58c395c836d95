/** Names the folders that have an owner file (`base/level/ownership.ts`), so that a start can wait for all at once. */
import { join } from 'node:path';
import { lockFolderOf } from '../../base/files/node_file_system.ts';

/** For the directory of a shard node or a replica. */
export function ownedFolderOfLog(directory: string): string {
  return lockFolderOf(join(directory, 'log'));
}

/** For the directory with the metadata of the filesystem backend. */
export function ownedFoldersOfMetadata(directory: string): string[] {
  return [join(directory, 'state'), join(directory, 'users')];
}
