import { describe, expect, it } from 'vitest';
import { allRecipes } from './all.ts';
import { fileNameOf, pages, readSections } from './page.ts';
import { firstSection } from './runner.ts';

describe.each(pages)('%s', (page) => {
  const sections = readSections(page);

  it('has blocks under exactly the headings that the recipes run', () => {
    const run = allRecipes.filter((recipe) => recipe.page === page).flatMap(({ headings }) => headings);
    expect(new Set([firstSection, ...sections.keys()])).toEqual(new Set([firstSection, ...run]));
  });

  it('ends each section with commands, so that every file is used', () => {
    for (const [heading, blocks] of sections) {
      expect(blocks.map(fileNameOf).at(-1), heading).toBeUndefined();
    }
  });
});
