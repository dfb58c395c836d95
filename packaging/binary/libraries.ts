/** Bundles the libraries that the npm package finds in `node_modules`, for the single executable. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { copyFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { build, type Plugin } from 'esbuild';
import { licensesOf, requireBanner } from '../bundle.ts';
import { addons } from './machine_code.ts';

const root = join(import.meta.dirname, '../..');

/** The program loads these in ways that the bundler doesn't see. */
const crate = '@subspace/reed-solomon-erasure.wasm';
const crateCode = 'reed_solomon_erasure_bg.wasm';
/** Libraries ask for these, and work without them. */
const absent = ['@fails-components/webtransport-transport-http3-quiche', 'pg-native', '@node-rs/xxhash'];

/**
 * Writes `NAME/index.js` into the folder for each library, and returns the notices of all packages in them.
 * @param imported what the bundle of the program imports
 */
export async function writeLibraries(folder: string, imported: readonly string[]): Promise<string> {
  const names = [...imported, crate].filter((name) => !absent.includes(name));
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: names.map((name) => ({ in: `library:${name}`, out: `${name}/index` })),
    plugins: [sameExports(names), addonsInside],
    external: absent,
    // This build has its WebAssembly inside, where the usual one reads a file.
    alias: { '@platformatic/wasm-utils': '@platformatic/wasm-utils/bundled' },
    outdir: folder,
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    // Without this, esbuild would prefer files that Node.js never loads.
    conditions: [],
    target: 'node26',
    banner: requireBanner,
    legalComments: 'none',
    metafile: true,
    logLevel: 'error',
  });
  copyFileSync(join(root, 'node_modules', crate, 'dist', crateCode), join(folder, crate, crateCode));
  return licensesOf(Object.keys(metafile.inputs));
}

/** Gives each library the exports that Node.js finds in it. esbuild gives one in CommonJS only a default export. */
function sameExports(names: readonly string[]): Plugin {
  // Libraries print warnings when they are loaded, so another process loads them, and answers on its last line.
  const script = `const keys = {};
    for (const name of process.argv.slice(1)) keys[name] = Object.keys(await import(name));
    console.log(JSON.stringify(keys));`;
  const args = ['--input-type=module', '--eval', script, ...names];
  const lines = execFileSync(process.execPath, args, { cwd: root, encoding: 'utf8', stdio: 'pipe' })
    .trim()
    .split('\n');
  const keys = JSON.parse(lines.at(-1) ?? '') as Record<string, string[] | undefined>;
  return {
    name: 'same-exports',
    setup: (bundler) => {
      // The extension makes esbuild treat the default export as Node.js does.
      bundler.onResolve({ filter: /^library:/ }, ({ path }) => ({
        path: `${path}.mjs`,
        namespace: 'library',
      }));
      bundler.onLoad({ filter: /./, namespace: 'library' }, ({ path }) => {
        const name = path.slice('library:'.length, -'.mjs'.length);
        const exports = (keys[name] ?? []).filter((key) => key !== 'module.exports');
        return { contents: `export { ${exports.join(', ')} } from '${name}';`, resolveDir: root };
      });
    },
  };
}

/** Replaces the code with which libraries search the disk for their add-ons. */
const addonsInside: Plugin = {
  name: 'addons-inside',
  setup: (bundler) => {
    bundler.onLoad({ filter: /\/(?:index|binding)\.js$/ }, ({ path }) => {
      const addon = addons.find(({ loader }) => path === join(root, 'node_modules', loader));
      return addon && { contents: `module.exports = globalThis.s3dLoadAddon('${addon.name}');` };
    });
    bundler.onLoad({ filter: /@currentspace\/http3\/dist\/event-loop\.js$/ }, ({ path }) => {
      const [text, search] = [readFileSync(path, 'utf8'), 'require(findBinding())'];
      assert(text.includes(search), `${path} has changed how it loads its add-on`);
      return { contents: text.replace(search, "require('../index.js')") };
    });
    bundler.onLoad({ filter: /rwebtransport\/dist\/index\.mjs$/ }, ({ path }) => {
      const [text, search] = [readFileSync(path, 'utf8'), 'if (cached) return cached;'];
      assert(text.includes(search), `${path} has changed how it loads its add-on`);
      return {
        contents: text.replace(search, "return (cached ??= globalThis.s3dLoadAddon('webtransport'));"),
      };
    });
  },
};
