import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { clientRecipes } from '../recipes/clients.ts';
import { guideRecipes } from '../recipes/guide.ts';
import { Runner } from '../recipes/runner.ts';

describe.skipIf(process.getuid?.() !== 0)('the manual as printed (needs root)', () => {
  let runner: Runner;

  beforeAll(async () => {
    runner = await Runner.start('filesystem');
  });
  afterAll(() => runner.stop());

  it.concurrent.each([...clientRecipes, ...guideRecipes])('$name', async (recipe) => {
    await expect(runner.run(recipe)).resolves.toMatch(/\d+\.\d+/);
  });
});
