/** The ways to list a folder: as it is, with its deleted files, or as it was; each in any order. */
import { inParallel } from '../../api/parallel.ts';
import { listPage, type Entry, type Page, type PageRequest } from '../../api/s3.ts';
import type { Session } from '../../api/session.ts';
import { readAll } from './listing.ts';
import { keyOfToken, listVersions, tokenAfter, type Version, type VersionPage } from '../../api/versions.ts';

/** Number of folders of a page, and of versions in each, that are searched to find folders that were empty at a time. */
const maxProbed = 100;

/** Parameters of the address. They stay when another folder is opened. */
export interface View {
  readonly deleted?: string;
  /** ISO time at which the folder is shown. */
  readonly at?: string;
  /** `name`, `size` or `modified`, after a minus sign for descending order. */
  readonly sort?: string;
}

export function viewOf(parameters: URLSearchParams): View {
  const [at, sort] = [parameters.get('at') ?? '', parameters.get('sort') ?? ''];
  return {
    ...(parameters.get('deleted') === '1' && { deleted: '1' }),
    ...(!Number.isNaN(Date.parse(at)) && { at }),
    ...(/^(?:-name|-?size|-?modified)$/.test(sort) && { sort }),
  };
}

/** Returns the function that reads the pages of a folder in a view. */
export function readerOf(
  session: Session,
  { view, ...folder }: Omit<PageRequest, 'token' | 'delimiter'> & { readonly view: View },
): (token: string) => Promise<Page> {
  const { at, deleted, sort } = view;
  const read = (token: string): Promise<Page> => {
    const request = { ...folder, delimiter: '/', token };
    if (at !== undefined) return pageAt(session, { ...request, atMs: Date.parse(at) });
    return (deleted === undefined ? listPage : pageWithDeleted)(session, request);
  };
  return sort === undefined
    ? read
    : async () => ({ entries: sorted(await readAll(read), sort), next: undefined });
}

/** Sorts the rows of a whole listing. Folders come first, and equal rows stay in the order of their names. */
export function sorted(entries: readonly Entry[], sort: string): Entry[] {
  const sign = sort.startsWith('-') ? -1 : 1;
  const rank = ({ object }: Entry, index: number): number => {
    if (sort.endsWith('name')) return index;
    if (object === undefined) return 0;
    return sort.endsWith('size') ? object.sizeBytes : Date.parse(object.modified);
  };
  return entries
    .map((entry, index) => ({ entry, group: Number(entry.object !== undefined), rank: rank(entry, index) }))
    .sort((a, b) => a.group - b.group || sign * (a.rank - b.rank))
    .map(({ entry }) => entry);
}

/**
 * Returns for each key of a page its newest version that isn't after `atMs`, which may be a delete marker. The next page
 * skips the older versions of such a key, so no key appears twice.
 */
export function newestAt(page: VersionPage, atMs: number): Pick<VersionPage, 'versions' | 'next'> {
  const versions: Version[] = [];
  for (const version of page.versions) {
    if (version.key !== versions.at(-1)?.key && Date.parse(version.modified) <= atMs) versions.push(version);
  }
  const last = versions.at(-1)?.key;
  const endsInFoundKey = page.next !== undefined && keyOfToken(page.next) === last;
  return { versions, next: endsInFoundKey ? tokenAfter(last) : page.next };
}

async function pageWithDeleted(session: Session, request: PageRequest): Promise<Page> {
  const page = await listVersions(session, request);
  const { versions, next } = newestAt(page, Infinity);
  // The ordinary listing of the same range has no more rows than this page, and lacks the deleted folders.
  const live = new Set<string>();
  const startAfter = keyOfToken(request.token);
  const rows = page.folders.length === 0 ? 0 : page.folders.length + versions.length;
  for (let token: string | undefined = ''; token !== undefined && live.size < rows;) {
    const current: Page = await listPage(session, { ...request, token, startAfter });
    for (const { key } of current.entries) live.add(key);
    token = current.next;
  }
  const folders = page.folders.map((key) => ({ key, isDeleted: !live.has(key) }));
  const objects = versions.map(({ key, sizeBytes, modified, isMarker }) => ({
    key,
    object: { sizeBytes, modified },
    isDeleted: isMarker,
  }));
  return { entries: [...folders, ...objects], next };
}

async function pageAt(session: Session, request: PageRequest & { readonly atMs: number }): Promise<Page> {
  const page = await listVersions(session, request);
  const { versions, next } = newestAt(page, request.atMs);
  const folders = new Set(page.folders);
  await inParallel(page.folders.slice(0, maxProbed), async (prefix) => {
    const inside = await listVersions(session, {
      ...request,
      prefix,
      delimiter: '',
      token: '',
      maxKeys: maxProbed,
    });
    const wasEmpty = newestAt(inside, request.atMs).versions.every(({ isMarker }) => isMarker);
    if (wasEmpty && inside.next === undefined) folders.delete(prefix);
  });
  const objects = versions
    .filter(({ isMarker }) => !isMarker)
    .map(({ key, sizeBytes, modified, versionId }) => ({ key, object: { sizeBytes, modified, versionId } }));
  return { entries: [...[...folders].map((key) => ({ key })), ...objects], next };
}
