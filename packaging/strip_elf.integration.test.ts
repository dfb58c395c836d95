import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { stripElf } from './strip_elf.ts';

const library = join(import.meta.dirname, '../node_modules/@currentspace/http3');
const name = `http3.${process.platform}-${process.arch}${process.platform === 'linux' ? '-gnu' : ''}.node`;

test('a stripped library is a small part of the whole, and loads', () => {
  const directory = mkdtempSync(join(tmpdir(), 's3d-strip-'));
  const file = join(directory, name);
  writeFileSync(file, stripElf(readFileSync(join(library, name))));
  const program = `console.log(Object.keys(require(${JSON.stringify(file)})).length)`;
  const exported = execFileSync(process.execPath, ['-e', program], { encoding: 'utf8' });
  expect(Number(exported)).toBeGreaterThan(0);
  expect(statSync(file).size).toBeLessThan(10_000_000);
  rmSync(directory, { recursive: true });
});

test('what is no ELF file stays as it is', () => {
  const bytes = Buffer.from('MZ and more than four bytes of something else');
  expect(stripElf(bytes)).toBe(bytes);
});
