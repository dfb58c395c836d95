import { expect, it } from 'vitest';
import { ManualClock } from '../../base/testing/manual_clock.ts';
import { reindexReporter } from './reindex_progress.ts';

it('reports a rebuild after two seconds and then every ten, with the time left', async () => {
  const clock = new ManualClock();
  const texts: string[] = [];
  const onReindex = reindexReporter({ clock, report: (text) => texts.push(text) });
  for (let done = 100; done < 115; done += 1) {
    onReindex({ segment: done + 1, last: 700, done, total: 700 });
    await clock.advance(1000);
  }
  expect(texts).toEqual([
    'its index is being rebuilt; 102 of 700 segments are read, about 10 min left',
    'its index is being rebuilt; 112 of 700 segments are read, about 10 min left',
  ]);
});
