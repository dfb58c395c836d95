import { readFile } from 'node:fs/promises';
import { Hono } from 'hono';
import type { AdminEnv } from '../options.ts';

const assetTypes = {
  'index.html': 'text/html',
  'main.js': 'text/javascript',
  'style.css': 'text/css',
  'icon.svg': 'image/svg+xml',
};

/** Allows no inline code, no other origin, no frames, and no conversion of text to markup. */
const applicationPolicy = [
  ...['default-src', 'base-uri', 'form-action', 'frame-ancestors', 'trusted-types'].map(
    (name) => `${name} 'none'`,
  ),
  ...['script-src', 'style-src', 'img-src', 'media-src', 'connect-src'].map((name) => `${name} 'self'`),
  "require-trusted-types-for 'script'",
].join('; ');

/** Routes for the files of the browser application. They need no login, and are loaded at the first request. */
export function assetRoutes(): Hono<AdminEnv> {
  const app = new Hono<AdminEnv>();
  let loading: Promise<Map<string, string>> | undefined;
  app.get('/console', (c) => c.redirect('/console/'));
  for (const [name, type] of Object.entries(assetTypes)) {
    const paths = name === 'index.html' ? ['/console/', '/console/callback'] : [`/console/${name}`];
    app.on('GET', paths, async (c) => {
      loading ??= loadAssets().catch((error: unknown) => {
        loading = undefined;
        throw error;
      });
      const text = (await loading).get(name);
      if (text === undefined) throw new Error(`the console was built without ${name}`);
      return c.body(text, 200, {
        'Content-Type': `${type}; charset=utf-8`,
        'Content-Security-Policy': applicationPolicy,
        'Cross-Origin-Opener-Policy': 'same-origin',
      });
    });
  }
  return app;
}

/** Compiles the sources in a checkout. The package holds the compiled files instead. */
async function loadAssets(): Promise<Map<string, string>> {
  if (import.meta.url.endsWith('.ts')) return (await import('./bundle.ts')).bundleConsole();
  const assets = new Map<string, string>();
  for (const name of Object.keys(assetTypes)) {
    assets.set(name, await readFile(new URL(`../../console/${name}`, import.meta.url), 'utf8'));
  }
  return assets;
}
