/** `node packaging/mc/build.ts FILE` writes the program as one module. The executable's notices cover its libraries. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { build } from 'esbuild';
import { requireBanner } from '../bundle.ts';

const [outfile] = process.argv.slice(2);
assert(outfile !== undefined, 'usage: node packaging/mc/build.ts FILE');
await build({
  entryPoints: [join(import.meta.dirname, 'main.ts')],
  outfile,
  bundle: true,
  format: 'esm',
  platform: 'node',
  banner: requireBanner,
  logLevel: 'error',
});
