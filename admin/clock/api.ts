import { z } from 'zod';
import { named, type Routes } from '../http/route.ts';

const status = named('ClockStatus', {
  host_ms: z.int().describe("The clock of the gateway's host, in milliseconds since 1970."),
  store_ms: z.int().describe("The store's own time, which stands still while the store is off."),
});

/** The time by which lifecycle rules run and object locks end. */
export const clock = {
  'GET /clock': {
    id: 'getClock',
    summary: "Returns the store's own time, and that of the host.",
    answer: status,
  },
  'POST /clock/confirm': {
    id: 'confirmClock',
    summary:
      "Moves the store's time forward to one that 's3d admin clock confirm' has offered on the gateway's host.",
    body: z.strictObject({
      time_ms: z
        .int()
        .min(0)
        .max(2 ** 48 - 1),
    }),
    answer: status,
  },
} satisfies Routes;
