import { expect, it } from 'vitest';
import { DiskCalls } from './disk_calls.ts';

it('starts the calls that go first before those that wait, and each kind in its order', async () => {
  const calls = new DiskCalls({ busy: () => new Error('busy') });
  const started: string[] = [];
  const named = (name: string) => async () => void started.push(name);
  for (const round of [1, 2]) {
    const { promise, resolve } = Promise.withResolvers<undefined>();
    const running = Array.from({ length: 6 }, () => calls.run(() => promise));
    const waiting = [
      ...(round === 1 ? [calls.run(named('read 0'))] : []),
      calls.runFirst(named('write 1')),
      calls.run(named('read 1')),
      calls.runFirst(named('write 2')),
      calls.runEssential(named('read 2')),
    ];
    resolve(undefined);
    await Promise.all([...running, ...waiting]);
    const reads = [...(round === 1 ? ['read 0'] : []), 'read 1', 'read 2'];
    expect(started.splice(0)).toEqual(['write 1', 'write 2', ...reads]);
  }
});
