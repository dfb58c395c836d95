import { expect, test } from 'vitest';
import { commandReference } from '../cli/manual.ts';
import { commands } from './table.ts';

test('the command reference is up to date', async () => {
  await expect(commandReference(commands)).toMatchFileSnapshot('../../docs/reference/commands.md');
});
