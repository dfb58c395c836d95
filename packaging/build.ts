/**
 * Creates `dist/`, which the package runs: the bundle, the library's declarations, and the HTTP/3 library.
 *
 * The library is copied as files. It can't be a dependency of the package, for two reasons: Yarn 1 refuses to install
 * it, because it depends on packages that some registries lack, and nine tenths of its 120 MB are debug information.
 */
import { execFileSync } from 'node:child_process';
import { cpSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { writeBundle } from './bundle.ts';
import { stripElf } from './strip_elf.ts';

const root = join(import.meta.dirname, '..');
const dist = join(root, 'dist');
/** Folder of the HTTP/3 library, and of its copy in `dist/`, where Node.js finds it when the bundle imports it. */
const http3 = { from: 'node_modules/@currentspace/http3', to: 'node_modules/@currentspace/http3' };

function copy(from: string, to: string): void {
  mkdirSync(dirname(to), { recursive: true });
  cpSync(from, to);
}

function declareTypes(): void {
  // `make check` checks the types. Doing so here too would double the compiler's time in every installation from git.
  execFileSync(join(root, 'node_modules/.bin/tsc'), ['-p', 'tsconfig.build.json', '--noCheck'], {
    cwd: root,
    stdio: 'inherit',
  });
}

/** The TypeScript SDK is a package of its own inside this one. */
function compileSdk(): void {
  const cwd = join(root, 'sdk/typescript');
  rmSync(join(cwd, 'dist'), { recursive: true, force: true });
  execFileSync(join(root, 'node_modules/.bin/tsc'), ['-p', 'tsconfig.build.json'], { cwd, stdio: 'inherit' });
}

function addHttp3(): void {
  const from = join(root, http3.from);
  const to = join(dist, http3.to);
  for (const file of globSync(['package.json', 'LICENSE', 'index.js', 'dist/*.js'], { cwd: from }))
    copy(join(from, file), join(to, file));
  for (const file of globSync('*.node', { cwd: from }))
    writeFileSync(join(to, file), stripElf(readFileSync(join(from, file))));
}

rmSync(dist, { recursive: true, force: true });
await writeBundle(join(dist, 'program'));
writeFileSync(join(dist, 'index.js'), "export * from './program/index.js';\n");
declareTypes();
compileSdk();
addHttp3();
