import { extname } from 'node:path';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { Hono, type Context } from 'hono';
import { listProgramFiles, readProgramFile } from '../../base/program_files.ts';
import type { AdminEnv } from '../options.ts';

const contentTypes: Readonly<Record<string, string>> = {
  '.html': 'text/html',
  '.js': 'text/javascript',
  '.css': 'text/css',
  '.svg': 'image/svg+xml',
};

interface Asset {
  readonly text: string;
  readonly gzipped: Uint8Array<ArrayBuffer>;
}

/** Allows no inline code, no other origin, and no conversion of text to markup. Of our own answers, only a PDF may be in a frame. */
const applicationPolicy = [
  ...['default-src', 'base-uri', 'form-action', 'frame-ancestors', 'trusted-types'].map(
    (name) => `${name} 'none'`,
  ),
  ...['script-src', 'style-src', 'img-src', 'media-src', 'frame-src', 'connect-src'].map(
    (name) => `${name} 'self'`,
  ),
  "require-trusted-types-for 'script'",
].join('; ');

/** Routes for the files of the browser application. They need no login, and are loaded at the first request. */
export function assetRoutes(): Hono<AdminEnv> {
  const app = new Hono<AdminEnv>();
  let loading: Promise<Map<string, Asset>> | undefined;
  const serve = async (c: Context<AdminEnv>, name: string): Promise<Response> => {
    loading ??= loadAssets().catch((error: unknown) => {
      loading = undefined;
      throw error;
    });
    const asset = (await loading).get(name);
    if (asset === undefined) return c.notFound();
    const headers = {
      'Content-Type': `${contentTypes[extname(name)] ?? 'text/plain'}; charset=utf-8`,
      'Content-Security-Policy': applicationPolicy,
      'Cross-Origin-Opener-Policy': 'same-origin',
      // The name of a part has the hash of its content.
      ...(name.startsWith('part-') && {
        'Cache-Control': 'max-age=31536000, immutable',
        Vary: 'Accept-Encoding',
      }),
    };
    return /\bgzip\b/.test(c.req.header('accept-encoding') ?? '')
      ? c.body(asset.gzipped, 200, { ...headers, 'Content-Encoding': 'gzip' })
      : c.body(asset.text, 200, headers);
  };
  app.get('/console', (c) => c.redirect('/console/'));
  app.on('GET', ['/console/', '/console/callback'], (c) => serve(c, 'index.html'));
  app.get('/console/:name{[\\w-]+\\.\\w+}', (c) => serve(c, c.req.param('name')));
  return app;
}

async function loadAssets(): Promise<Map<string, Asset>> {
  const assets = new Map<string, Asset>();
  for (const [name, text] of await readFiles())
    assets.set(name, { text, gzipped: await promisify(gzip)(text) });
  return assets;
}

/** Compiles the sources in a checkout. The bundle holds the compiled files instead. */
async function readFiles(): Promise<Map<string, string>> {
  if (import.meta.url.endsWith('.ts')) return (await import('./bundle.ts')).bundleConsole();
  const folder = new URL('./console/', import.meta.url);
  const files = new Map<string, string>();
  for (const name of await listProgramFiles(folder))
    files.set(name, String(await readProgramFile(new URL(name, folder))));
  return files;
}
