import { expect, test } from 'vitest';
import { helpText } from '../cli/help.ts';
import { commandsBelow, usageLine } from '../cli/syntax.ts';
import { commands } from './table.ts';

test('the help of admin lists each of its commands once, under a heading', () => {
  // The usage line comes before the sections, and a hint after them.
  const sections = helpText(commands, ['admin']).split('\n\n').slice(1, -1);
  for (const section of sections) expect(section).toMatch(/^[A-Z].*:\n {2}s3d admin /);
  const lines = sections.flatMap((section) => section.split('\n'));
  const usages = lines.filter((line) => line.startsWith('  s3d ')).map((line) => line.trim().split('  ')[0]);
  expect(usages.sort()).toEqual(commandsBelow(commands, ['admin']).map(usageLine).sort());
});
