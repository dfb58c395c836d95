import { readFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { build, stop } from 'esbuild';
import { ownText } from '../../base/files/text_file.ts';

/** Packages that the compiled files contain. */
const libraries = ['preact', 'papaparse'];

/** Compiles the browser application, and returns its files by name. Works only in a checkout. */
export async function bundleConsole(): Promise<Map<string, string>> {
  try {
    const { outputFiles } = await build({
      absWorkingDir: join(import.meta.dirname, '../../console'),
      entryPoints: { index: 'index.html', icon: 'icon.svg', main: 'main.tsx', style: 'styles/all.css' },
      loader: { '.html': 'copy', '.svg': 'copy' },
      banner: { js: '/* Licenses of the libraries in this file: licenses.txt */' },
      bundle: true,
      splitting: true,
      chunkNames: 'part-[hash]',
      minify: true,
      format: 'esm',
      outdir: 'out',
      write: false,
      logLevel: 'silent',
    });
    const files = new Map(outputFiles.map(({ path, text }) => [basename(path), text]));
    return files.set('licenses.txt', (await Promise.all(libraries.map(licenseOf))).join('\n'));
  } finally {
    // The compiler's process would otherwise live as long as the gateway.
    await stop();
  }
}

async function licenseOf(library: string): Promise<string> {
  const text = ownText(await readFile(join(import.meta.dirname, '../../node_modules', library, 'LICENSE')));
  return `${library}\n\n${text}`;
}
