import type { Hono } from 'hono';
import { done, Router } from '../http/router.ts';
import type { AdminEnv } from '../options.ts';
import { remotes as api } from './api.ts';
import type { RemoteControl } from '../../control/remotes/remote_control.ts';

export function remoteRoutes(remotes: RemoteControl): Hono<AdminEnv> {
  const router = new Router(api);

  router.serve('GET /remotes', async () => ({ remotes: await remotes.list() }));
  router.serve('POST /remotes', async ({ body: { name, ...fields } }, c) => {
    const test = await remotes.add(name, fields);
    // Only now, because an endpoint that is refused may contain a password.
    c.set('subject', { remote: name, endpoint: fields.endpoint });
    return test;
  });
  router.serve('PATCH /remotes/{name}', async ({ path, body }, c) => {
    const test = await remotes.update(path.name, body);
    c.set('subject', { changed: Object.keys(body), endpoint: body.endpoint });
    return test;
  });
  router.serve('POST /remotes/{name}/test', ({ path, query }) => remotes.test(path.name, query.bucket));
  router.serve('DELETE /remotes/{name}', ({ path }) => done(remotes.remove(path.name)));
  return router;
}
