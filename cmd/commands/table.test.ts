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
  expect(usages.sort()).toEqual(
    commandsBelow(commands, ['admin'])
      .map((command) => usageLine(command))
      .sort(),
  );
});

test('the help leads with one command for a task, and lists the other ways apart', () => {
  for (const words of [['admin'], ['admin', 'db']]) {
    const [usual, other] = helpText(commands, words).split('Other ways to do the same tasks:');
    expect(usual).toContain('s3d admin db backup FILE');
    expect(usual).not.toMatch(/s3d admin db (restore|recover|archive)/);
    expect(other).toMatch(/s3d admin db restore \[FILE\|TARGET\].*\n +usually: s3d recover\n/);
  }
  expect(helpText(commands, ['admin', 'db', 'restore'])).toMatch(
    /usual command for this\s+task\s+is\s+'s3d recover'/,
  );
});

test('a command points only to one that exists and is itself the usual one', () => {
  const usual = commands.filter(({ usually }) => usually === undefined).map(({ name }) => name);
  expect(usual).toEqual(expect.arrayContaining(commands.flatMap(({ usually }) => usually ?? [])));
});
