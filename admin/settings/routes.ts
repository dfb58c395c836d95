import { Hono } from 'hono';
import { ControlRefusedError } from '../http/refused_error.ts';
import type { ConfigControl, ConfigValues } from './config_control.ts';
import type { AdminEnv } from '../options.ts';
import { readJson } from '../http/request_body.ts';
import { answerRestError } from '../http/rest_errors.ts';

/** `GET` and `PUT /config`: the keys of the config that can change while s3d runs. Both answer with all of them. */
export function configRoutes(config: ConfigControl | undefined): Hono<AdminEnv> {
  const app = new Hono<AdminEnv>();
  if (config === undefined) return app;

  app.get('/config', async (c) => c.json({ settings: await config.show() }));

  app.put('/config', async (c) => {
    const changes = await readJson(c);
    if (typeof changes !== 'object' || changes === null || Array.isArray(changes)) {
      throw new ControlRefusedError(
        'InvalidArgument',
        'expected a JSON object such as {"repair.rate": "20MiB/s"}',
      );
    }
    await config.change(changes as ConfigValues);
    // Only accepted changes are logged: a refused one might be that of a secret.
    c.set('subject', { config: changes });
    return c.json({ settings: await config.show() });
  });

  app.onError(answerRestError);
  return app;
}
