import { expect, test } from 'vitest';
import type { Entry } from '../raft/types.ts';
import { runsContain, runsDiffer, TermHistory } from './term_history.ts';

/** Each word is an entry: its term, and the letter of its command if it has one. A dash is one that a snapshot skips. */
function entriesOf(log: string): Entry[] {
  return log.split(' ').flatMap((word, at): Entry[] => {
    const [term, data] = [Number.parseInt(word, 10), Buffer.from(word.slice(1))];
    return word === '-' ? [] : [{ index: at + 1, term, type: data.length > 0 ? 'command' : 'noop', data }];
  });
}

function runsOf(log: string): TermHistory['runs'] {
  const history = new TermHistory();
  history.observe(entriesOf(log));
  return history.runs;
}

test.each([
  ['1 1a 1b 2 2c', '1 1a 1b', 'contains'],
  ['1 1a - - 1d 2', '1 1a 1b', 'contains'],
  ['1 1a 2 2b 3', '1 1a 2', 'contains'],
  ['1 1a 2 2c 2d', '1 1a 1b', 'differs'],
  ['1 1a 2 2c 2d', '1 1a 2 2b', 'differs'],
  ['1 1a - - 2d', '1 1a 1b', 'unknown'],
  ['1 1a - - 2d 2e', '1 1a 2 2b', 'unknown'],
  ['1 1a 2 2c 2d', '- - - 2b', 'unknown'],
])('%s and %s: %s', (own, other, expected) => {
  const contains = runsContain(runsOf(own), { other: runsOf(other), sharedTerm: 0 });
  const differs = runsDiffer(runsOf(own), runsOf(other));
  expect(differs ? 'differs' : contains ? 'contains' : 'unknown').toBe(expected);
});

test('a term that both are known to have shared needs no checksum', () => {
  expect(runsContain(runsOf('1 1a 2 2c 2d'), { other: runsOf('- - - 2c'), sharedTerm: 2 })).toBe(true);
});

test.each(['1 1a', '1 1a 1b 3 3x'])('a history that was saved as %s follows the log', (saved) => {
  const history = new TermHistory(runsOf(saved));
  const configuration = { voters: [], learners: [], removed: [] };
  const entries = entriesOf('- - - 2 2c 2d');
  history.align({ snapshot: { index: 3, term: 1, configuration }, entries }, 5);
  expect(history.runs).toEqual(runsOf('1 1a 1b 2 2c'));
});
