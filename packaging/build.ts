/**
 * Creates `dist/`, which the package runs: the bundle, the library's declarations, and the two libraries for HTTP/3.
 *
 * These are copied as files. `@currentspace/http3` can't be a dependency of the package, for two reasons: Yarn 1 refuses to install
 * it, because it depends on packages that some registries lack, and nine tenths of its 120 MB are debug information.
 * `rwebtransport` has an install script that may start a compiler.
 */
import { execFileSync } from 'node:child_process';
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { writeBundle } from './bundle.ts';
import { stripElf } from './strip_elf.ts';

const root = join(import.meta.dirname, '..');
const dist = join(root, 'dist');
/** The files that each library needs. */
const libraries = {
  '@currentspace/http3': ['package.json', 'LICENSE', 'index.js', 'dist/*.js', '*.node'],
  rwebtransport: ['package.json', 'LICENSE', 'NOTICE', 'dist/index.mjs', 'prebuilds/linux-*/*.node'],
};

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

/** Copies a library to where Node.js finds it when the bundle imports it. */
function addLibrary(name: string, patterns: string[]): void {
  const [from, to] = [join(root, 'node_modules', name), join(dist, 'node_modules', name)];
  for (const file of globSync(patterns, { cwd: from })) {
    const bytes = readFileSync(join(from, file));
    mkdirSync(dirname(join(to, file)), { recursive: true });
    writeFileSync(join(to, file), file.endsWith('.node') ? stripElf(bytes) : bytes);
  }
}

rmSync(dist, { recursive: true, force: true });
await writeBundle(join(dist, 'program'));
writeFileSync(join(dist, 'index.js'), "export * from './program/index.js';\n");
declareTypes();
compileSdk();
for (const [name, patterns] of Object.entries(libraries)) addLibrary(name, patterns);
