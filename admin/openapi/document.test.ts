import { Hono } from 'hono';
import { expect, it } from 'vitest';
import { features } from '../../server/features/list.ts';
import { createAdminApp } from '../app.ts';
import type { AdminOptions } from '../options.ts';
import { openApiDocument } from './document.ts';

/** Stands for every option, so that the app has all optional routes, also those that are added later. */
const everything: unknown = new Proxy(() => everything, {
  get: (_, name) => {
    if (name === 'featureRoutes') return featureRoutes;
    return name === Symbol.iterator ? () => [].values() : everything;
  },
  has: () => true,
});
const featureRoutes = features.map(
  (feature) => (admin: AdminOptions) => feature.routes?.(admin, everything as never) ?? new Hono(),
);
/** Pages for browsers are not part of the API. */
const ofConsole = /^\/(?:$|console|oauth_callback|browse\/|browser|login$|minio\/health\/)/;
const document = openApiDocument();

it('has exactly the routes of the admin listener', () => {
  const served = createAdminApp(everything as AdminOptions)
    .routes.filter(({ method, path }) => !(method === 'ALL' && path.endsWith('*')) && !ofConsole.test(path))
    .map(({ method, path }) => `${method} ${path.replace(/:(\w+)(?:\{[^}]*\})?/g, '{$1}')}`);
  // Hono answers HEAD with the route of GET.
  const documented = Object.entries(document.paths).flatMap(([path, operations]) =>
    Object.keys(operations).map((method) => `${method === 'head' ? 'GET' : method.toUpperCase()} ${path}`),
  );
  expect(new Set(documented)).toEqual(new Set(served));
});

it('defines exactly the schemas that it uses', () => {
  const used = JSON.stringify(document).match(/(?<=#\/components\/schemas\/)\w+/g);
  expect(new Set(used)).toEqual(new Set(Object.keys(document.components.schemas)));
});
