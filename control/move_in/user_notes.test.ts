import { expect, test } from 'vitest';
import { dialects } from '../../base/dialect/dialect.ts';
import { importMinio } from '../../iam/minio/import.ts';
import { exportZip } from '../../iam/minio/testing/export_zip.ts';
import { memoryDirectory, testActor } from '../../iam/testing/memory_directory.ts';
import { userNotesInForce } from './user_notes.ts';

test.each([true, false])('a gap leaves the report only if the original is kept: %s', async (withAdmin) => {
  const { directory, state: users } = memoryDirectory();
  const deny = { Effect: 'Deny', Action: ['s3:GetObject'], Resource: ['arn:aws:s3:::b/*'] };
  const policy = { Statement: [{ ...deny, Condition: { StringEquals: { 'aws:groups': ['guests'] } } }] };
  const secretKey = 'secret-of-the-application';
  const zip = exportZip({
    policies: { guests: policy },
    users: { ann: { secretKey, status: 'enabled' } },
    svcaccts: {
      backup: {
        parent: 'ann',
        secretKey,
        status: 'on',
        sessionPolicy: policy,
        claims: { parent: 'ann', 'sa-policy': 'embedded-policy' },
      },
    },
  });
  const { differences } = await importMinio(zip, {
    directory,
    actor: testActor,
    accountId: '111',
    overwrite: false,
    isDryRun: false,
    withAdmin,
  });
  const notes = differences.map(({ kind, name, reason }) => `${kind} '${name}' ${reason}`);
  expect(notes).toHaveLength(2);
  expect(await userNotesInForce(notes, { users, dialect: dialects.aws })).toEqual(notes);
  expect(await userNotesInForce(notes, { users, dialect: dialects.minio })).toEqual(withAdmin ? [] : notes);
});
