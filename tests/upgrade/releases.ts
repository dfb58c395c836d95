import { readFileSync } from 'node:fs';

export interface Release {
  readonly version: string;
  /** Undefined for the release that this checkout is. */
  readonly commit: string | undefined;
}

/** Returns the table of releases at the top of the changelog, newest first. */
export function readReleases(): Release[] {
  const changelog = readFileSync(new URL('../../CHANGELOG.md', import.meta.url), 'utf8');
  const rows = changelog.matchAll(/^\| \[(\d+\.\d+\.\d+)\]\S* \| (?:`([\da-f]+)`)?/gm);
  return [...rows].map(([, version = '', commit]) => ({ version, commit }));
}

/** Returns the commit of a release, or of the newest earlier one for an empty name. Any other name is left as it is. */
export function revisionOf(name: string): string {
  const earlier = readReleases().filter(({ commit }) => commit !== undefined);
  return earlier.find(({ version }) => name === '' || name === version)?.commit ?? name;
}
