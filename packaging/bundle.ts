/**
 * Bundles the program and the library. Loading a few large files instead of a thousand small ones takes less CPU time
 * and memory in every process and thread.
 */
import assert from 'node:assert/strict';
import { copyFileSync, globSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { basename, join } from 'node:path';
import { build } from 'esbuild';
import { bundleConsole } from '../admin/console/bundle.ts';
import { lineMap } from './line_map.ts';

const root = join(import.meta.dirname, '..');

/** Files that are loaded by name. The code that starts a thread finds its program beside itself. */
const entryPoints = {
  s3d: 'cmd/s3d.ts',
  index: 'index.ts',
  gateway_thread: 'server/gateway_thread.ts',
  storage_thread: 'server/storage_thread.ts',
  minio_thread: 'server/minio_thread.ts',
  program: 'base/level/threads/program.ts',
  md5_thread: 'backend/content/checksums/md5_thread.ts',
  peek_thread: 'backend/minio_disks/peek_thread.ts',
};

/**
 * Packages that most starts load. The others stay in `node_modules`, as those must that load files of their own. Code that
 * gets a CommonJS package by `import()` would find no named exports in a bundle, so `writeBundle` refuses that.
 */
const bundled = [
  ...['@hono/node-server', '@peculiar/asn1-schema', '@peculiar/x509', 'aws4', 'cborg', 'fast-xml-parser'],
  ...[
    'hash-wasm',
    'hono',
    'lru-cache',
    'mime',
    'pino',
    'prom-client',
    'reflect-metadata',
    'smol-toml',
    'zod',
  ],
];

/** Libraries in CommonJS need `require` for the modules of Node.js. */
export const requireBanner = {
  js: "import { createRequire as requireFrom } from 'node:module'; const require = requireFrom(import.meta.url);",
};

/**
 * Writes the bundle, with its WebAssembly and the console.
 * @param folder two levels below the root of the installation, where the program looks for `package.json` and `bin/s3d`
 * @returns what the bundle imports from `node_modules`
 */
export async function writeBundle(folder: string): Promise<string[]> {
  const { outputFiles, metafile } = await build({
    absWorkingDir: root,
    entryPoints,
    external: declaredPackages().filter((name) => !bundled.includes(name)),
    outdir: folder,
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    target: 'node24',
    banner: requireBanner,
    legalComments: 'none',
    sourcemap: 'linked',
    sourcesContent: false,
    metafile: true,
    write: false,
    logLevel: 'error',
  });
  for (const { entryPoint = '' } of Object.values(metafile.outputs))
    assert.notEqual(
      metafile.inputs[entryPoint]?.format,
      'cjs',
      `import() can't load ${entryPoint} from a bundle`,
    );
  mkdirSync(join(folder, 'console'), { recursive: true });
  for (const { path, text } of outputFiles) writeFileSync(path, path.endsWith('.map') ? lineMap(text) : text);
  for (const file of globSync('backend/**/*.wasm', { cwd: root }))
    copyFileSync(join(root, file), join(folder, basename(file)));
  for (const [name, text] of await bundleConsole()) writeFileSync(join(folder, 'console', name), text);
  writeFileSync(join(folder, 'licenses.txt'), licensesOf(Object.keys(metafile.inputs)));
  const imports = Object.values(metafile.outputs).flatMap((output) => output.imports);
  return [
    ...new Set(
      imports.filter(({ external, path }) => external === true && !isBuiltin(path)).map(({ path }) => path),
    ),
  ];
}

function declaredPackages(): string[] {
  const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as Record<string, object>;
  return Object.entries(manifest).flatMap(([key, names]) =>
    /dependencies$/i.test(key) && !Array.isArray(names) ? Object.keys(names) : [],
  );
}

/** Returns the notices of the packages that the files belong to, which must stay with every copy of their code. */
export function licensesOf(files: readonly string[]): string {
  const packages = files.flatMap((file) => /^(?:node_modules\/(?:@[^/]+\/)?[^/]+\/)+/.exec(file)?.[0] ?? []);
  const notices = [...new Set(packages)].toSorted().map((folder) => {
    const read = (name: string): string => readFileSync(join(root, folder, name), 'utf8');
    const { name, license } = JSON.parse(read('package.json')) as { name: string; license: string };
    const texts = readdirSync(join(root, folder)).filter((file) =>
      /^(?:licen[cs]e|copying|notice)/i.test(file),
    );
    return [`${name} (${license})`, ...texts.map(read)].join('\n\n');
  });
  return notices.join('\n\n');
}
