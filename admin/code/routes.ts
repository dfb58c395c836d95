import type { Hono } from 'hono';
import { ControlRefusedError, invalid } from '../../control/refused_error.ts';
import { accepted, Router } from '../http/router.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { code } from './api.ts';
import type { CodeControl } from './code_control.ts';

/** Routes that show and change the erasure code. */
export function codeRoutes({ control }: AdminOptions): Hono<AdminEnv> {
  const codes = (): CodeControl => {
    if (control !== undefined && 'code' in control) return control.code;
    throw new ControlRefusedError(
      'no_code',
      'this store has the filesystem backend, which uses no erasure code',
    );
  };
  const router = new Router(code);
  router.serve('GET /code', () => codes().status());
  router.serve('PUT /code', async ({ body }, c) => {
    const { data, parity, less_protection: allowsLosses = false, dry_run: isDryRun = false } = body;
    c.set('subject', { data, parity, allowsLosses, isDryRun });
    if (data + parity > 256) throw invalid('expected data + parity of at most 256');
    return { losses: await codes().set({ code: { data, parity }, allowsLosses, isDryRun }) };
  });
  router.serve('POST /code/recode', () => accepted(codes().recode()));
  return router;
}
