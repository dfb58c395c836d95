import { expect, it } from 'vitest';
import { LogHistory } from './log_history.ts';

const line = (level: string, msg: string, fields: object = {}): string =>
  `${JSON.stringify({ level, time: '2026-01-01T00:00:00.000Z', ...fields, msg })}\n`;

it('keeps a warning through a flood of requests, and only the last of those', () => {
  const history = new LogHistory();
  history.add(line('warn', 'disk is slow'));
  for (let at = 0; at < 20_000; at++) history.add(line('info', 'request', { at, key: '€'.repeat(at % 50) }));
  expect(history.recent('warn', 10)).toMatchObject([{ msg: 'disk is slow' }]);
  const numbers = history.recent('debug', Infinity).flatMap(({ at }) => at ?? []);
  expect(numbers.length).toBeGreaterThan(500);
  expect(numbers.length).toBeLessThan(2500);
  expect(numbers).toEqual(numbers.map((_, at) => 20_000 - numbers.length + at));
  expect(history.recent('debug', 0)).toEqual([]);
});

it('keeps only the message of a very long line', () => {
  const history = new LogHistory();
  history.add(line('error', 'failed', { stack: 'x'.repeat(1e6) }));
  expect(history.recent('error', 1)).toEqual([
    { level: 'error', time: '2026-01-01T00:00:00.000Z', msg: 'failed', omitted_characters: 1_000_078 },
  ]);
});

it('finds the audit log behind many requests, whatever their fields say', () => {
  const history = new LogHistory();
  history.add(line('info', 'admin action', { audit: 'action' }));
  history.add(line('info', 'identity changed'));
  history.add(line('info', 'started', { key: '"audit":"' }));
  for (let at = 0; at < 10; at++) history.add(line('info', 'request', { headers: { audit: 'action' } }));
  const messages = (part: 'events' | 'audit') => history.recent('debug', 5, part).map(({ msg }) => msg);
  expect(messages('audit')).toEqual(['admin action', 'identity changed']);
  expect(messages('events')).toEqual(['admin action', 'identity changed', 'started']);
});
