import { expect, test } from 'vitest';
import { parseDate } from './parse_date.ts';

test('parseDate refuses days that their month does not have, in every form of a date', () => {
  const real = [
    '2028-02-29',
    '2027-03-31T00:00:00Z',
    '2027-04-30T23:00:00.123-02:00',
    '2027-12-31T24:00:00Z',
    'Tue, 29 Feb 2028 00:00:00 GMT',
    'Tue, 29 Feb 2028 23:00:00 -0200',
    'Tuesday, 29-Feb-28 00:00:00 GMT',
    'Tue Feb 29 00:00:00 2028',
    'Sun Nov  6 08:49:37 1994',
    '1 Mar 2027',
  ];
  for (const text of real) expect([text, parseDate(text)]).toEqual([text, Date.parse(text)]);
  const impossible = [
    '2027-02-29',
    '2027-02-30T00:00:00Z',
    '2027-04-31T23:00:00-02:00',
    'Mon, 29 Feb 2027 00:00:00 GMT',
    'Monday, 29-Feb-27 00:00:00 GMT',
    'Mon Feb 29 00:00:00 2027',
    '31 Apr 2027',
    '2027-13-01',
    'tomorrow',
    '',
  ];
  for (const text of impossible) expect([text, parseDate(text)]).toEqual([text, undefined]);
});
