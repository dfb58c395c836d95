import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { clientRecipes } from '../recipes/clients.ts';
import { Runner } from '../recipes/runner.ts';

describe.skipIf(process.getuid?.() !== 0)('docs/use/clients.md as printed (needs root)', () => {
  let runner: Runner;

  beforeAll(async () => {
    runner = await Runner.start('filesystem');
  });
  afterAll(() => runner.stop());

  it.concurrent.each(clientRecipes)('$name', async (recipe) => {
    await expect(runner.run(recipe)).resolves.toMatch(/\d+\.\d+/);
  });
});
