import { expect, test } from 'vitest';
import type { PolicyDraft } from './policy_api.ts';
import { policyFindings } from './policy_findings.ts';

const read = { Effect: 'Allow', Action: ['s3:GetObject'], Resource: 'arn:aws:s3:::photos/*' };

function documentOf(...statements: unknown[]): string {
  return JSON.stringify({ Version: '2012-10-17', Statement: statements }, undefined, 2);
}

/** Returns each finding with the text of its line. */
function found(document: string, kind: PolicyDraft['kind'] = 'identity'): string[] {
  return policyFindings({ kind, document, bucket: 'photos' }).map(
    ({ severity, line, message }) => `${severity} at ${document.split('\n')[line - 1]?.trim()} ${message}`,
  );
}

test('a correct policy has no findings', () => {
  expect(found(documentOf(read))).toEqual([]);
});

test('each statement gets its own finding, at the line of the mistake', () => {
  const document = documentOf(
    { Sid: "a'): b", ...read, Action: ['s3:GetObject', 's3:GetObjct'] },
    { ...read, Effect: 'allow' },
    { ...read, Resource: 'arn:aws:s3:::photos' },
    { ...read, Resource: 'photos' },
  );
  expect(found(document)).toEqual([
    expect.stringMatching(/^error at "s3:GetObjct" 's3:GetObjct' is not an action.*did you mean/),
    expect.stringMatching(/^error at "Effect": "allow", Invalid effect/),
    expect.stringMatching(/^warning at "s3:GetObject" The statement .* add the resource/),
    expect.stringMatching(/^error at "Resource": "photos" 'photos' is not/),
  ]);
});

test("a bucket policy's mistakes are named, and a public statement gets a warning", () => {
  const open = { ...read, Principal: '*' };
  const wrong = [{ Action: ['s3:GetObjct'] }, { Resource: 'arn:aws:s3:::other/*' }, {}];
  expect(found(documentOf(...wrong.map((part) => ({ ...open, ...part }))), 'bucket')).toEqual([
    expect.stringMatching(/^error at "s3:GetObjct" Policy has invalid action - s3:GetObjct: .*did you mean/),
    expect.stringMatching(/^error at "Resource": .* it must be arn:aws:s3:::photos /),
    expect.stringMatching(/^warning at "Principal": .* public/),
  ]);
});

test.each([
  ['{\n"Statement": [\n{},\n]\n}', 3, 'not valid JSON'],
  ['{\n"a": 1\n"b": 2\n}', 3, 'not valid JSON'],
  ['{\n"a": "b\n}', 2, 'not valid JSON'],
  ['{\n"Statement": [\n\n', 2, 'ends too early'],
  ['null', 1, 'first byte'],
  [documentOf(read).replace('2012', '2013'), 2, 'version'],
  [documentOf({ Sid: 'a', ...read }, { Sid: 'a', ...read }), 12, 'same Sid'],
  [documentOf(7), 3, 'invalid statement'],
  [' '.repeat(30_000), 1, 'larger'],
])('a mistake outside the statements is found too: %#', (document, line, words) => {
  expect(policyFindings({ kind: 'identity', document })).toEqual([
    { severity: 'error', line, message: expect.stringContaining(words) as string },
  ]);
});

test("statements aren't checked one by one if together they have too many wildcards, because each is expensive", () => {
  const wild = { ...read, Action: Array.from({ length: 200 }, () => 's3:Get*') };
  expect(found(documentOf(wild, wild, { ...read, Effect: 'allow' }))).toEqual([
    expect.stringContaining('at most 256 actions with wildcards'),
  ]);
});
