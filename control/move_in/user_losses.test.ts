import { expect, test } from 'vitest';
import { readExport } from '../../iam/minio/archive.ts';
import { planImport } from '../../iam/minio/plan.ts';
import { exportZip } from '../../iam/minio/testing/export_zip.ts';
import { limits } from '../../iam/store/checks.ts';
import { memoryDirectory } from '../../iam/testing/memory_directory.ts';
import { notesToStore, userLosses } from './user_losses.ts';

const lossesOf = (lines: string[]): Promise<string[]> =>
  userLosses(notesToStore(lines), memoryDirectory().directory);

test("finds each kind of loss in the import's own words", async () => {
  const user = { secretKey: 'secret-of-the-application', status: 'enabled' };
  const many = (Effect: string): Record<string, object> =>
    Object.fromEntries(
      Array.from({ length: limits.attachedPolicies + 1 }, (_, i) => [
        `${Effect}:${i}`,
        {
          Version: '2012-10-17',
          Statement: [{ Effect, Action: ['s3:GetObject'], Resource: ['arn:aws:s3:::b/*'] }],
        },
      ]),
    );
  const all = (effect: string): object => ({ policy: Object.keys(many(effect)).join() });
  const zip = exportZip({
    policies: { ...many('Allow'), ...many('Deny'), odd: { Statement: 1 } },
    users: { ann: user, eve: user, "o'neil": user, weak: { ...user, secretKey: 'minioadmin' } },
    groups: { staff: { status: 'enabled', members: [] } },
    user_mappings: { ann: all('Allow'), eve: all('Deny'), weak: { policy: 'gone' } },
    group_mappings: { staff: all('Deny') },
    stsuser_mappings: { 'uid=kim': { policy: 'odd' }, 'of-a-login': { policy: 'odd' } },
    svcaccts: {
      expired: { ...user, parent: 'ann', expiration: '2001-01-01T00:00:00Z' },
      personal: { ...user, parent: 'kim', claims: { sub: 'kim' } },
    },
  });
  const { differences } = planImport(await readExport(zip), { nowMs: Date.now(), withAdmin: true });
  expect(await lossesOf(differences.map(({ kind, name, reason }) => `${kind} '${name}' ${reason}`))).toEqual([
    "rights of policy 'odd'",
    "group 'staff'",
    "rights of user 'ann'",
    "rights of user 'eve'",
    "user 'o'neil'",
    "key 'weak'",
    "key 'personal'",
    "user 'uid=kim'",
  ]);
});

test('no number of notes hides a loss', async () => {
  const lost = "user 'a b' is left out, because of its name";
  expect(await lossesOf([...Array<string>(300).fill("group 'a b' is named 'a-b'"), lost])).toEqual([
    "user 'a b'",
  ]);
  expect((await lossesOf(Array<string>(300).fill(lost))).at(-1)).toContain('up to 100');
});
