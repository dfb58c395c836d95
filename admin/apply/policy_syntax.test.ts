import { describe, expect, test } from 'vitest';
import { checkDocument } from '../../auth/policy/access.ts';
import { accessPolicies } from '../../s3/access/condition_keys.ts';
import { policyFindings } from '../account/policy_findings.ts';
import { parseDeclaration } from '../../control/apply/declaration.ts';

describe.each([
  ['{\n"Statement": [“a”]}', 'column 15: this is a typographic quote'],
  ['{\n"Statement": [{},\n]}', 'column 17: remove the comma'],
])('the policy %j is refused with its place', (document, words) => {
  test.each(
    Object.entries({
      IAM: () => checkDocument(document, 'trust'),
      S3: () => accessPolicies().read(document, 'photos'),
      'a declared user': () => parseDeclaration({ users: { ann: { policy: document } } }),
      'a declared bucket': () => parseDeclaration({ buckets: { photos: { policy: document } } }),
    }),
  )('by %s', (_, store) => {
    expect(store).toThrow(`in line 2, ${words}`);
  });

  test('by the editor', () => {
    expect(policyFindings({ kind: 'identity', document })).toEqual([
      { severity: 'error', line: 2, message: expect.stringContaining(words) as string },
    ]);
  });
});
