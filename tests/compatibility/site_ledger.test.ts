/**
 * site_ledger.json has the identities of a paired site and their ledger, as format version 9 stores them. It never changes.
 * If a later version split them into other facts, it would take them all for new changes, and undo the other site's.
 */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { Identities } from '../../control/sites/identities.ts';
import { Ledger } from '../../control/sites/ledger.ts';
import { SharedSubject } from '../../control/sites/shared_subject.ts';
import type { Table } from '../../backend/state/global_state.ts';
import { memoryDirectory } from '../../iam/testing/memory_directory.ts';

const rows = JSON.parse(readFileSync(new URL('site_ledger.json', import.meta.url), 'utf8')) as [
  Table,
  string,
  string,
][];

test('a scan finds no change in a ledger of format version 9, and its key of the other site works', async () => {
  const iam = memoryDirectory();
  for (const [table, key, value] of rows)
    await iam.state.set(table, Buffer.from(key), Buffer.from(value, 'base64'));
  const newStamp = (): string => 'new';
  const ledger = new Ledger({ ...iam, subject: 'identities', newStamp });
  const shared = new SharedSubject({
    subject: new Identities({ ...iam, bucketPolicies: () => Promise.resolve([]) }),
    ledger,
    clock: Date.now,
    newStamp,
  });
  const before = await shared.summary();
  const { entries } = await shared.scan({ agreedMs: 0, signal: new AbortController().signal });
  expect(entries.size).toBe(4);
  expect(await shared.summary()).toEqual({ ...before, isCurrent: true });
  expect(await iam.credentials.find('SITES3DAAAAAAAAAAAAAAAAA')).toMatchObject({
    isSite: true,
    secretAccessKey: 'secret',
  });
});
