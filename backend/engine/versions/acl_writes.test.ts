import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { commonAcl, decodeAcl, encodeAcl, type Grant } from '../../../s3/access/acl.ts';
import type { Bucket, Original } from '../../backend.ts';
import type { VersionRow } from '../rows/version_row.ts';
import { mergeAccess, sharedAcl, writeAcl } from './acl_writes.ts';

const owner = { id: 'owner', displayName: '' };
const paired = { settings: new Map([['site', 'open']]) } as unknown as Bucket;
const unpaired = { settings: new Map() } as unknown as Bucket;

function reading(...accounts: string[]): string | undefined {
  return encodeAcl(
    accounts.map((account): Grant => ({ grantee: { account }, permission: 'READ' })),
    owner.id,
  );
}

function readers({ acl }: VersionRow): string[] {
  return decodeAcl(acl, owner.id).map(({ grantee }) => ('account' in grantee ? grantee.account : ''));
}

function rowAt(site: number, acl: string | undefined): VersionRow {
  const row = { bucketId: Uint8Array.of(site), owner, acl } as VersionRow;
  return site === 0 ? row : { ...row, replication: 'REPLICA' };
}

function sent(row: VersionRow): Original {
  return { ...row, isReplica: row.replication === 'REPLICA', commonAcl };
}

const step = fc.record({
  site: fc.nat(1),
  /** Absent: the site gets a state that the other one has had. */
  accounts: fc.option(fc.subarray(['a', 'b', 'c'])),
  number: fc.nat(20),
});

test('both sites grant what all unreplaced writes grant, whatever the clocks and the order of requests', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 20, size: 'max' }), (steps) => {
      const writes: { accounts: string[]; saw: Set<number> }[] = [];
      const states = [0, 1].map((site) => [{ row: rowAt(site, reading('a')), saw: new Set<number>() }]);
      const deliver = (site: number, at: number): void => {
        const [ours, theirs] = [states[site]!.at(-1)!, states[1 - site]!.at(at)!];
        const saw = new Set([...ours.saw, ...theirs.saw]);
        states[site]!.push({ row: mergeAccess(ours.row, sent(theirs.row)), saw });
      };
      for (const { site, accounts, number } of steps) {
        const { row, saw } = states[site]!.at(-1)!;
        if (accounts === null) deliver(site, number % states[1 - site]!.length);
        else {
          const written = writeAcl(row, { acl: reading(...accounts), bucket: paired, nowMs: number });
          states[site]!.push({ row: written, saw: new Set([...saw, writes.push({ accounts, saw }) - 1]) });
        }
      }
      deliver(0, -1);
      deliver(1, -1);
      const left = writes.filter((_, at) => !writes.some(({ saw }) => saw.has(at)));
      const granted = ['a', 'b', 'c'].filter((one) => left.every(({ accounts }) => accounts.includes(one)));
      const [first, second] = states.map((history) => history.at(-1)!.row);
      expect(readers(first!)).toEqual(writes.length === 0 ? ['a'] : granted);
      expect(second!.acl).toBe(first!.acl);
    }),
    { numRuns: 500 },
  );
});

test('a grant that one ACL has within FULL_CONTROL stays', () => {
  const full = encodeAcl([{ grantee: { account: 'a' }, permission: 'FULL_CONTROL' }], owner.id);
  expect(commonAcl([full, reading('a', 'b')], owner.id)).toBe(reading('a'));
});

test('a replica from before the pairing follows its original, and never the reverse', () => {
  const original = rowAt(0, reading('a'));
  const replica = { ...rowAt(1, undefined), owner: { id: 'sender', displayName: '' } };
  expect(mergeAccess(original, sent(replica))).toEqual(original);
  expect(mergeAccess(replica, sent(original))).toMatchObject({ owner, acl: original.acl });
});

test('a revocation between two pairings stays, and other buckets record nothing', () => {
  const revocation = { acl: reading(), bucket: unpaired, nowMs: 1 };
  const revoked = writeAcl(sharedAcl(rowAt(1, reading('a'))), revocation);
  expect(readers(mergeAccess(revoked, sent(rowAt(0, reading('a')))))).toEqual([]);
  expect(writeAcl(rowAt(1, reading('a')), revocation)).not.toHaveProperty('aclWrites');
});
