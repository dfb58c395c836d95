import { expect, test } from 'vitest';
import { terminalLine } from './terminal_log.ts';

const line = (fields: object): string => JSON.stringify({ time: '2026-03-01T12:00:00.000Z', ...fields });
const withoutClock = (text: string | undefined): string | undefined =>
  text?.replace(/^\d\d:\d\d:\d\d {2}/, '');

test('the brief log leaves out routine messages, but no warning, request or audit record', () => {
  const isShown = (fields: object): boolean => terminalLine(line(fields), 'brief') !== undefined;
  expect(isShown({ level: 'info', msg: 'connected' })).toBe(false);
  expect(isShown({ level: 'warn', msg: 'cannot connect' })).toBe(true);
  expect(isShown({ level: 'info', msg: 'request' })).toBe(true);
  expect(isShown({ level: 'info', msg: 'identity changed' })).toBe(true);
  expect(isShown({ level: 'info', msg: 'bucket changed', audit: 'bucket' })).toBe(true);
  expect(terminalLine(line({ level: 'info', msg: 'connected' }), 'text')).toContain('connected');
});

test("a client's key can neither add a line nor send commands to the terminal", () => {
  const shown = terminalLine(line({ level: 'info', msg: 'request', key: 'a\nb\u001b[2J\u009b' }), 'brief');
  expect(withoutClock(shown)).toBe('info   request  key="a\\nb\\u001b[2J\\u009b"\n');
});

test('a warning shows the message of its error, and an error also the stack', () => {
  const err = { type: 'Error', message: 'no space', stack: 'Error: no space\n    at write (log.ts:1:2)' };
  const shown = (level: string) => withoutClock(terminalLine(line({ level, msg: 'failed', err }), 'brief'));
  expect(shown('warn')).toBe('warn   failed  error="no space"\n');
  expect(shown('error')).toBe('error  failed  error="no space"\n    at write (log.ts:1:2)\n');
});
