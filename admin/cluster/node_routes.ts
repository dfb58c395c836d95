import { Hono, type Context } from 'hono';
import { z } from 'zod';
import { ControlRefusedError } from '../http/refused_error.ts';
import { describeNodes } from './descriptions.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { readJson } from '../http/request_body.ts';
import { answerRestError } from '../http/rest_errors.ts';

const host = z.string().min(1).max(253);
const port = z.int().min(1).max(65_535);
const nodeId = z.int().min(0).max(65_535);
const domainName = z.string().max(253);
const addition = z.strictObject({
  id: nodeId,
  host,
  port,
  weight: z.number().optional(),
  set: nodeId.optional(),
  zone: domainName.min(1).optional(),
  rack: domainName.min(1).optional(),
});
const address = z.strictObject({ host, port });
const place = z
  .strictObject({ zone: domainName.optional(), rack: domainName.optional() })
  .refine(({ zone, rack }) => (zone ?? rack) !== undefined, {
    path: ['zone'],
    error: 'a zone or a rack expected',
  });
const weighing = z.strictObject({ weight: z.number() });

/**
 * Routes for shard nodes: `GET /nodes`, `POST /nodes` (add), `POST /nodes/:id/drain|activate|replace|weight|locate`,
 * `POST /nodes/balance` and `DELETE /nodes/:id` (remove).
 * Routes for erasure sets: `POST /sets/:id/drain|activate` and `DELETE /sets/:id`.
 * Routes for the orphan audit: `POST /audit/resume|approve`.
 *
 * The answer to a change is 202: the change is stored, but not carried out yet. `GET /nodes` shows its progress.
 */
export function nodeRoutes(options: AdminOptions): Hono<AdminEnv> {
  const { view, control } = options;
  const app = new Hono<AdminEnv>();
  app.get('/nodes', async (c) => c.json(await describeNodes(view)));
  app.onError(answerRestError);
  if (control === undefined) return app;

  const change = async (c: Context<AdminEnv>, apply: (body: unknown) => Promise<void>): Promise<Response> => {
    const body = await readJson(c);
    try {
      await apply(body);
      return c.json({ status: 'accepted' }, 202);
    } catch (error) {
      if (error instanceof ControlRefusedError) {
        return c.json({ error: error.code, message: error.message }, 409);
      }
      throw error;
    }
  };

  app.post('/audit/resume', (c) => change(c, () => control.resumeAudit()));
  app.post('/audit/approve', (c) => change(c, () => control.approveAudit()));
  // The filesystem backend has no nodes to change.
  if (!('add' in control)) return app;
  app.post('/nodes', (c) =>
    change(c, (body) => {
      const node = addition.parse(body);
      c.set('subject', { node: node.id, host: node.host, port: node.port });
      return control.add(node);
    }),
  );
  app.post('/nodes/:id/drain', (c) => change(c, () => control.drain(idOf(c))));
  app.post('/nodes/:id/activate', (c) => change(c, () => control.activate(idOf(c))));
  app.post('/nodes/:id/replace', (c) =>
    change(c, (body) => control.replace({ id: idOf(c), ...address.parse(body) })),
  );
  app.post('/nodes/:id/weight', (c) =>
    change(c, (body) => control.weigh(idOf(c), weighing.parse(body).weight)),
  );
  app.post('/nodes/:id/locate', (c) =>
    change(c, (body) => control.locate({ id: idOf(c), ...place.parse(body) })),
  );
  app.post('/nodes/balance', (c) => change(c, () => control.balance()));
  app.delete('/nodes/:id', (c) => change(c, () => control.remove(idOf(c))));
  app.post('/sets/:id/drain', (c) => change(c, () => control.changeSet(idOf(c), 'drain')));
  app.post('/sets/:id/activate', (c) => change(c, () => control.changeSet(idOf(c), 'activate')));
  app.delete('/sets/:id', (c) => change(c, () => control.changeSet(idOf(c), 'remove')));
  return app;
}

function idOf(c: Context<AdminEnv>): number {
  return nodeId.parse(Number(c.req.param('id')));
}
