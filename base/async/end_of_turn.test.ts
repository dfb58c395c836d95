import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { endOfTurn } from './end_of_turn.ts';

test('callers from separate events of a turn take their steps together, in each turn anew', async () => {
  for (let turn = 0; turn < 2; turn += 1) {
    const steps: string[] = [];
    const request = async (name: string) => {
      await setImmediate();
      await endOfTurn();
      for (const step of [1, 2]) steps.push(await Promise.resolve(`${name}${step}`));
    };
    await Promise.all(['a', 'b'].map(request));
    expect(steps).toEqual(['a1', 'b1', 'a2', 'b2']);
  }
});
