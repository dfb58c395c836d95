import { expect, onTestFinished, test, vi } from 'vitest';
import { Output, type Stream } from './output.ts';

function open(terminal: Omit<Stream, 'write'> = {}) {
  const written: string[] = [];
  const stream = { ...terminal, write: (text: string) => written.push(text) };
  const output = new Output({ stdout: stream, stderr: stream, isJson: false, complete: String, argv: [] });
  return { output, written };
}

test('a log gets a line for each phase, and then at most one a minute', () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const { output, written } = open();
  for (let second = 0; second < 200; second++) {
    output.progress(`${second}s`, 0.5, { phase: 'copying' });
    vi.advanceTimersByTime(1000);
  }
  output.progress('begun', undefined, { phase: 'verifying' });
  expect(written).toEqual([
    ...[0, 5, 15, 35, 75, 135, 195].map((second) => `copying: 50%, ${second}s\n`),
    'verifying: begun\n',
  ]);
});

test('the bar gives way to the text, and does not grow back', () => {
  const { output, written } = open({ isTTY: true, columns: 80 });
  for (const length of [60, 50, 70]) output.progress('x'.repeat(length), 0.5, { phase: 'copying' });
  expect(written).toEqual([
    `\r\u001b[K[#####.....]  50%  ${'x'.repeat(60)}`,
    `\r\u001b[K[#####.....]  50%  ${'x'.repeat(50)}`,
    `\r\u001b[K 50%  ${'x'.repeat(70)}`,
  ]);
});
