import { setImmediate as turn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { Reloads } from './reloads.ts';

/** A part whose reloads read `file` when they begin, and end when `finish` is called. */
function slowPart() {
  const part = { file: 'old', inUse: '', begun: 0, finish: [] as ((error?: Error) => void)[] };
  const reload = async (): Promise<void> => {
    part.begun++;
    const read = part.file;
    await new Promise<void>((resolve, reject) => {
      part.finish.push((error) => (error === undefined ? resolve() : reject(error)));
    });
    part.inUse = read;
  };
  return { part, reload };
}

test('a request during a reload is followed by one more, which sees the new files', async () => {
  const { part, reload } = slowPart();
  const reloads = new Reloads(quietLogger);
  reloads.add('part', reload);
  reloads.request();
  part.file = 'new';
  for (let i = 0; i < 3; i++) reloads.request();
  expect(part.begun).toBe(1);
  part.finish[0]?.();
  await expect.poll(() => part.begun).toBe(2);
  expect(part.inUse).toBe('old');
  part.finish[1]?.();
  await expect.poll(() => part.inUse).toBe('new');
  await turn();
  expect(part.begun).toBe(2);
});

test('a reload that fails, or hangs in another part, does not prevent the next one', async () => {
  const { part, reload } = slowPart();
  const reloads = new Reloads(quietLogger);
  reloads.add('hangs', () => new Promise(() => undefined));
  reloads.add('part', reload);
  reloads.request();
  reloads.request();
  part.finish[0]?.(new Error('not readable'));
  await expect.poll(() => part.begun).toBe(2);
});

test('a request during the start of a part is not lost', async () => {
  const { part, reload } = slowPart();
  const reloads = new Reloads(quietLogger);
  reloads.request();
  reloads.add('part', reload);
  expect(part.begun).toBe(1);
});

test('nothing is read any more after the end', async () => {
  const { part, reload } = slowPart();
  const reloads = new Reloads(quietLogger);
  reloads.add('part', reload);
  reloads.request();
  reloads.request();
  reloads.close();
  reloads.request();
  part.finish[0]?.();
  await turn();
  expect(part.begun).toBe(1);
});
