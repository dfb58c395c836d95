import { expect, it } from 'vitest';
import { parseMoment, splitPlace } from './arguments.ts';

it.each<readonly [string, object | undefined]>([
  ['10 minutes ago', { ago_s: 600 }],
  ['An hour ago', { ago_s: 3600 }],
  ['1h30m', { ago_s: 5400 }],
  ['2 weeks ago', { ago_s: 1_209_600 }],
  ['2027-03-01T12:00:00.250Z', { to: '2027-03-01T12:00:00.250Z' }],
  ['2027-03-01 12:00 +02:00', { to: '2027-03-01T10:00:00.000Z' }],
  ['2027-03-01 12:00', { to: new Date(2027, 2, 1, 12).toISOString() }],
  ...['', '10', 'ago', '3 months ago', '5ms', '2027-03-01', '2027-02-30T12:00Z', '01/03/2027 12:00'].map(
    (text) => [text, undefined] as const,
  ),
])('the moment %j is %j', (text, moment) => {
  expect(parseMoment(text)).toEqual(moment);
});

it('takes a place as aws-cli writes it', () => {
  expect(splitPlace('s3://photos/2027//a')).toEqual({ path: { bucket: 'photos' }, prefix: '2027//a' });
});
