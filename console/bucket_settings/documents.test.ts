import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { checksumHeaders } from '../api/checksum.ts';
import { describeRule } from './lifecycle_rule.ts';
import { conditionsOf, withConditions } from './rules.ts';
import { formatPolicy, parsePolicy, rulesOf, withRules } from './public_rules.ts';
import { element, formatXml, parseXml, withAt } from '../api/xml.ts';

describe('XML', () => {
  test('keeps every text, also blanks and control characters', async () => {
    const texts = fc.oneof(fc.string({ unit: 'binary-ascii' }), fc.string({ unit: 'binary' }));
    await fc.assert(
      fc.property(texts, (text) => {
        const tree = element('A', [element('B', text), element('C', [element('D', ` ${text} `)])]);
        expect(parseXml(formatXml(tree))).toEqual(tree);
      }),
    );
  });

  test('is read with declarations, namespaces, comments and CDATA', () => {
    const source =
      '<?xml version="1.0"?>\n<s:A xmlns:s="http://a/b/"><!-- <X> --><B a="x//" /><C>&#65;<![CDATA[&<]]></C></s:A>';
    expect(parseXml(source)).toEqual(element('A', [element('B'), element('C', 'A&<')]));
  });

  test.each([
    ['<A>\n<B></A>', 'Line 2: expected </B>.'],
    ['<A>a&b</A>', 'Line 1: write & as &amp;.'],
    ['<A>text<B/></A>', 'Line 1: <A> has both text and elements.'],
    ['<A/><A/>', 'Line 1: expected one root element.'],
    ['</A>', 'Line 1: </A> closes nothing.'],
    ['<!DOCTYPE A><A/>', 'Line 1: this tag is not complete.'],
  ])('%j is refused', (source, message) => expect(() => parseXml(source)).toThrow(message));

  test('a change keeps unknown elements, and removes only ancestors that it emptied', () => {
    const tree = parseXml('<R><Filter/><New>1</New><A><B>2</B></A></R>');
    expect(withAt(tree, 'A/B', undefined)).toEqual(parseXml('<R><Filter/><New>1</New></R>'));
  });

  test('has the standard checksum', () => {
    expect(checksumHeaders('123456789')).toEqual({ 'x-amz-checksum-crc32': 'y/Q5Jg==' });
  });
});

test('a lifecycle rule keeps the conditions of all three places', () => {
  const tag = '<Tag><Key>k</Key><Value>v</Value></Tag>';
  const size = '<ObjectSizeLessThan>9</ObjectSizeLessThan>';
  const rule = parseXml(`<Rule><Prefix>a/</Prefix><Filter>${size}<And>${tag}</And></Filter></Rule>`);
  expect(withConditions(rule, conditionsOf(rule))).toEqual(
    parseXml(`<Rule><Filter><And><Prefix>a/</Prefix>${size}${tag}</And></Filter></Rule>`),
  );
  expect(describeRule(rule)).toBe('Below a/, tagged k=v, smaller than 9 B: does nothing yet (turned off)');
});

test('a prefix without a slash is not described as a folder', () => {
  expect(describeRule(parseXml('<Rule><Prefix>logs</Prefix></Rule>'))).toMatch(
    /^All names that begin with logs:/,
  );
});

describe('public rules', () => {
  const read = {
    Effect: 'Allow',
    Principal: { AWS: ['*'] },
    Action: 's3:GetObject',
    Resource: ['arn:aws:s3:::b/a/*'],
  };
  const policyOf = (...statements: object[]) =>
    parsePolicy(JSON.stringify({ Version: '2012-10-17', Id: 'id', Statement: statements }));

  test('are read back as they were written, with wildcards as plain text', async () => {
    const access = fc.constantFrom('read', 'list', 'write', 'both', 'delete');
    const prefix = fc.string({ unit: fc.constantFrom('a', '/', '*', '?', '$', '{', '}', '"') });
    await fc.assert(
      fc.property(fc.record({ access, prefix }), (rule) => {
        const text = formatPolicy(withRules('b', parsePolicy(''), [rule]));
        expect(rulesOf('b', parsePolicy(text))).toMatchObject([{ ...rule }]);
      }),
    );
    expect(formatPolicy(withRules('b', parsePolicy(''), [{ access: 'read', prefix: '*' }]))).toContain(
      'b/${*}*"',
    );
  });

  test.each([
    { Condition: { IpAddress: { 'aws:SourceIp': '192.0.2.0/24' } } },
    { Effect: 'Deny' },
    { Principal: { AWS: '111111111111' } },
    { Action: ['s3:GetObject', 's3:GetObjectVersion'] },
    { Resource: 'arn:aws:s3:::b/one.txt' },
    { Resource: 'arn:aws:s3:::b/*/public/*' },
    { Resource: 'arn:aws:s3:::b/${aws:username}/*' },
    { Resource: ['arn:aws:s3:::b/a/*', 'arn:aws:s3:::b/c/*'] },
  ])('leave a statement with %j as it is', (difference) => {
    const other = { ...read, ...difference };
    const policy = policyOf({ ...read, Sid: 'Mine' }, other);
    expect(rulesOf('b', policy)).toMatchObject([{ access: 'read', prefix: 'a/' }]);
    expect(withRules('b', policy, [])).toEqual(policyOf(other));
    expect(withRules('b', policy, rulesOf('b', policy)).statements[1]).toMatchObject({ Sid: 'Mine' });
  });

  test('refuse a policy whose meaning would change', () => {
    expect(() => parsePolicy('{"Statement": {"Resource": "${a}"}}')).toThrow('Version');
    expect(() => parsePolicy('{"Statement": {"Condition": 12345678901234567891}}')).toThrow('rounded');
  });
});
