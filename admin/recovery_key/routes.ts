import type { Hono } from 'hono';
import { ControlRefusedError } from '../../control/refused_error.ts';
import { Router } from '../http/router.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { recoveryKey as api } from './api.ts';
import type { RecoveryKeyControl } from './ports.ts';

export function recoveryKeyRoutes({ recoveryKey }: AdminOptions): Hono<AdminEnv> {
  const router = new Router(api);
  const control = (): RecoveryKeyControl => {
    if (recoveryKey !== undefined) return recoveryKey;
    throw new ControlRefusedError(
      'not_distributed',
      'the filesystem backend has no recovery files; keep a copy of the config and of base_path',
    );
  };

  router.serve('GET /recovery-key', () => control().status());
  router.serve('POST /recovery-key', async ({ body }, c) => {
    const key = await control().makeKey(body);
    // Only now, because a refused ID may be a secret that was given by mistake.
    c.set('subject', body);
    c.header('cache-control', 'no-store');
    return { recovery_key: key };
  });
  return router;
}
