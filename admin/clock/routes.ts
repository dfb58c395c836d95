import type { Hono } from 'hono';
import { isoTime } from '../../base/time/iso_time.ts';
import { Router } from '../http/router.ts';
import type { AdminEnv } from '../options.ts';
import { clock as api } from './api.ts';

export interface ClockControl {
  /** Returns both times in milliseconds since 1970. */
  read(): Promise<{ readonly hostMs: number; readonly storeMs: number }>;
  confirm(timeMs: number): Promise<void>;
}

export function clockRoutes(control: ClockControl): Hono<AdminEnv> {
  const router = new Router(api);
  const status = async (): Promise<{ host_ms: number; store_ms: number }> => {
    const { hostMs, storeMs } = await control.read();
    return { host_ms: Math.floor(hostMs), store_ms: Math.floor(storeMs) };
  };
  router.serve('GET /clock', status);
  router.serve('POST /clock/confirm', async ({ body: { time_ms: timeMs } }, c) => {
    const { storeMs } = await control.read();
    c.set('subject', { from: isoTime(storeMs), to: isoTime(timeMs) });
    await control.confirm(timeMs);
    return status();
  });
  return router;
}
