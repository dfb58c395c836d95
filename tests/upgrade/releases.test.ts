import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { readReleases, revisionOf } from './releases.ts';

const read = (file: string): string => readFileSync(file, 'utf8');
const releases = readReleases();
const versions = releases.map(({ version }) => version);

test.each([
  ['package.json', /^ {2}"version": "(.*)"/m],
  ['package-lock.json', /^ {2}"version": "(.*)"/m],
  ['packaging/helm/s3d/Chart.yaml', /^version: (.*)/m],
  ['packaging/helm/s3d/Chart.yaml', /^appVersion: (.*)/m],
  ['sdk/python/pyproject.toml', /^version = "(.*)"/m],
  ['sdk/typescript/package.json', /^ {2}"version": "(.*)"/m],
])('%s names the newest release by %s', (file, pattern) => {
  expect(pattern.exec(read(file))?.[1]).toBe(versions[0]);
});

test('each release has a section in the changelog, and each earlier one a commit', () => {
  expect(read('CHANGELOG.md').match(/(?<=^## ).*/gm)).toEqual(versions);
  expect(releases.slice(1).filter(({ commit }) => commit === undefined)).toEqual([]);
});

test('each release has a date, and none is earlier than that of the release before', () => {
  const dates = read('CHANGELOG.md').match(/(?<=^\| \[.* \| )\d{4}-\d\d-\d\d(?= \|)/gm) ?? [];
  expect(dates).toHaveLength(releases.length);
  expect(dates).toEqual(dates.toSorted().reverse());
});

test('an earlier version is found by its number, and is the release before by default', () => {
  expect(['0.1.0', '0.2.0', 'HEAD~3'].map(revisionOf)).toEqual(['7758596', 'ef0a47d', 'HEAD~3']);
  expect(revisionOf('')).toBe(releases[1]?.commit);
});
