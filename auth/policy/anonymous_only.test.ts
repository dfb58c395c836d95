import { expect, it } from 'vitest';
import {
  findMisedited,
  onlyForAnonymous,
  plainForm,
  shownPolicy,
  type StatementJson,
} from './anonymous_only.ts';
import { editedByMc, movedByEarlierRelease } from './testing/moved_policies.ts';

const Resource = ['arn:aws:s3:::docs/pub/*'];
const read: StatementJson = { Effect: 'Allow', Action: ['s3:GetObject', 's3:GetObjectVersion'], Resource };
const deny: StatementJson = { ...read, Effect: 'Deny' };

it('gives the plain form to a statement that no Deny touches', () => {
  const others = [
    { ...deny, Resource: 'arn:aws:s3:::docs/secret/*' },
    { ...deny, Action: 's3:PutObject' },
  ];
  expect(plainForm(onlyForAnonymous(read), others)).toEqual({
    ...read,
    Principal: '*',
    Action: ['s3:GetObject'],
  });
});

it.each<[StatementJson, ...StatementJson[]]>([
  [deny],
  [read, { ...deny, Resource: 'arn:aws:s3:::docs/*.key' }],
  [read, { ...deny, Resource: 'arn:aws:s3:::docs/pub/x' }],
  [read, { Effect: 'Deny', Action: 's3:*' }],
  [{ ...read, Resource: 'arn:aws:s3:::docs/${aws:username}/*' }],
  [{ ...read, Condition: { StringEquals: { 's3:authType': 'REST-HEADER' } } }],
  [{ ...read, Action: 's3:PutBucketPolicy' }],
])('has no plain form that would change what users can do: %#', (one, ...others) => {
  expect(plainForm(onlyForAnonymous(one), others)).toBeUndefined();
});

it('shows only the untouched policy of an earlier migration in another form', () => {
  expect(shownPolicy(movedByEarlierRelease)).not.toMatch(/Anonymous|ObjectVersion|BucketVersions/);
  const own = JSON.stringify({
    Version: '2012-10-17',
    Statement: [onlyForAnonymous({ ...read, Action: 's3:GetObject' })],
  });
  for (const text of [own, editedByMc, `${movedByEarlierRelease}\n`]) expect(shownPolicy(text)).toBe(text);
});

it('never counts a Deny among the statements to remove', () => {
  const { misedited, rest } = findMisedited(editedByMc.replace('Allow', 'Deny'));
  expect(misedited).toHaveLength(2);
  expect(JSON.parse(rest!)).toMatchObject({ Statement: [{ Effect: 'Deny' }] });
});
