import { expect, test } from 'vitest';
import { accessOf, withAccess, type Statement } from './anonymous.ts';

function set(statements: readonly Statement[], word: string, prefix = ''): Statement[] {
  return withAccess(statements, { word, bucket: 'b', prefix });
}

test.each(['', 'a/'])("a word replaces the one before it at the prefix '%s'", (prefix) => {
  for (const word of ['private', 'download', 'upload', 'public']) {
    const statements = set(set([], 'public', prefix), word, prefix);
    expect(statements).toEqual(set([], word, prefix));
    expect(accessOf(statements, { bucket: 'b', prefix })).toBe(word);
  }
});

test('other prefixes keep their rights, and get no more', () => {
  const first = set([], 'download', 'a/');
  expect(set(set(first, 'public', 'b/'), 'none', 'b/')).toEqual(first);
});

test('denials and conditions stay as they are', () => {
  const all = { Principal: '*', Action: 's3:ListBucket', Resource: 'arn:aws:s3:::b' } as const;
  const others: Statement[] = [
    { ...all, Effect: 'Deny' },
    { ...all, Effect: 'Allow', Condition: { IpAddress: { 'aws:SourceIp': '10.0.0.0/8' } } },
    { ...all, Effect: 'Allow', Condition: { StringEquals: { 's3:prefix': ['', 'a/'] } } },
  ];
  expect(set(set(others, 'public', 'c/'), 'none', 'c/')).toEqual(others);
});
