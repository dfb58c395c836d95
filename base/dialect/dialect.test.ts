import { expect, test } from 'vitest';
import { dialects, subjects } from './dialect.ts';
import type { Subject } from './row.ts';

const introduction = `# Dialects

<!-- Generated from base/dialect/ by \`vitest run base/dialect -u\`. -->

AWS and MinIO answer some requests differently. A store's *dialect*, \`aws\` or \`minio\`, says whose answer it gives.
[Replacing MinIO](../use/minio.md#the-dialect) says how to choose and change it.

The dialect \`minio\` follows MinIO RELEASE.2025-01-20, except for [its holes](#holes-that-stay-closed) and [some other answers](#other-differences-from-minio).
[A differential test](../../tests/differential/README.md) sends the same requests to both, and fails on a difference that this page doesn't list.
`;

const parts: readonly Subject[] = subjects;

function section(heading: string, head: string[], rows: string[][]): string {
  const line = (cells: string[]) => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |\n`;
  if (rows.length === 0) return '';
  return `\n${heading}\n\n${line(head)}|${'---|'.repeat(head.length)}\n${rows.map(line).join('')}`;
}

function deviations(heading: string, areHoles: boolean): string {
  const rows = parts
    .flatMap((part) => Object.values(part.deviations))
    .filter(({ isHole = false }) => isHole === areHoles)
    .map(({ request, minio, s3d, reason }) => [request, minio, s3d, reason]);
  return section(heading, ['request', 'MinIO', 'the dialect `minio`', 'reason'], rows);
}

test('the manual lists every row', async () => {
  const page = [
    introduction,
    ...parts.map(({ title, differences }) =>
      section(
        `## ${title}`,
        ['request', '`aws`', '`minio`'],
        Object.values(differences).map(({ request, aws, minio }) => [request, aws, minio]),
      ),
    ),
    deviations('## Holes that stay closed', true),
    deviations('## Other differences from MinIO', false),
  ];
  await expect(page.join('')).toMatchFileSnapshot('../../docs/reference/dialects.md');
});

test.each(['differences', 'deviations'] as const)('no two %s have the same name', (kind) => {
  const names = parts.flatMap((part) => Object.keys(part[kind]));
  expect(names.filter((name, at) => names.indexOf(name) !== at)).toEqual([]);
});

test('all switches are off in aws, and on in minio', () => {
  expect(new Set(Object.values(dialects.aws))).toEqual(new Set(['aws', false]));
  expect(new Set(Object.values(dialects.minio))).toEqual(new Set(['minio', true]));
});
