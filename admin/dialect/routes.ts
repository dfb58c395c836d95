import type { Hono } from 'hono';
import type { DialectName } from '../../base/dialect/dialect.ts';
import type { DialectControl } from '../../control/dialect/dialect_control.ts';
import { Router } from '../http/router.ts';
import type { AdminEnv } from '../options.ts';
import { dialect as api } from './api.ts';

/** @param notesOn returns what this gateway's config lacks for a dialect */
export function dialectRoutes(
  control: DialectControl,
  notesOn: (dialect: DialectName) => string[],
): Hono<AdminEnv> {
  const router = new Router(api);
  router.serve('GET /dialect', async () => {
    const { name } = await control.read();
    return { dialect: name, notes: notesOn(name) };
  });
  router.serve('GET /dialect/preview', ({ query }, c) => control.preview(query.dialect, c.req.raw.signal));
  router.serve('PUT /dialect', async ({ body: { dialect, accept: accepted = [] } }, c) => {
    c.set('subject', { dialect, accepted: accepted.join(' ') });
    const lagging = await control.set(dialect, { accepted, signal: c.req.raw.signal });
    const notes = notesOn(dialect);
    if (lagging !== undefined)
      notes.push(
        `site ${lagging} has not confirmed the change, and takes it with its next exchange; see 's3d admin site status'`,
      );
    return { dialect, notes };
  });
  return router;
}
