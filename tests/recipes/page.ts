import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { findBlocks, type Block } from '../docs/markdown.ts';

export const checkout = resolve(import.meta.dirname, '../..');

export const pages = [
  'docs/use/clients.md',
  'docs/use/migrate.md',
  'docs/use/access.md',
  'docs/use/buckets.md',
  'docs/use/temporary.md',
  'docs/use/sign-in.md',
  'docs/use/declare.md',
  'docs/use/terraform.md',
  'docs/operate/disks.md',
  'docs/operate/backup.md',
  'docs/reference/iam.md',
  'docs/reference/applications.md',
] as const;
export type Page = (typeof pages)[number];

/** Returns the page whose first section prepares the examples of this one. */
export function preparedBy(page: Page): Page {
  return page === 'docs/reference/applications.md' ? 'docs/use/clients.md' : page;
}

/** Returns the TOML blocks of a page as one text, to be added to a config. */
export function configOf(page: Page): string {
  const blocks = findBlocks(readFileSync(resolve(checkout, page), 'utf8'));
  return blocks.flatMap(({ language, text }) => (language === 'toml' ? [text] : [])).join('\n\n');
}

/**
 * Returns the code blocks of a page by the heading that they stand under. Blocks of `text` and `toml`, and those marked
 * `not run`, are left out.
 */
export function readSections(page: Page): Map<string, Block[]> {
  const markdown = readFileSync(resolve(checkout, page), 'utf8');
  const sections = new Map<string, Block[]>();
  const lines = markdown.split('\n');
  let heading = '';
  let read = 0;
  for (const block of findBlocks(markdown)) {
    // Only the prose between blocks has headings. In a block, such a line is a comment.
    for (const line of lines.slice(read, block.line - 1)) heading = /^#+ (.+)/.exec(line)?.[1] ?? heading;
    read = block.line + block.text.split('\n').length;
    if (block.notRun.length > 0 || ['text', 'toml'].includes(block.language)) continue;
    sections.set(heading, [...(sections.get(heading) ?? []), block]);
  }
  return sections;
}

/**
 * Returns the name of the file that a block is saved as, which is in a comment on its first line. Returns undefined for
 * a block of shell commands.
 * @throws Error if the block is neither
 */
export function fileNameOf(block: Block): string | undefined {
  if (block.language === 'sh') return undefined;
  const name = /^(?:#|\/\/) ([\w-]+\.\w+)\n/.exec(block.text)?.[1];
  if (name === undefined) throw new Error(`line ${block.line}: the block is not 'sh', and names no file`);
  return name;
}
