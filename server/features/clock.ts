import { setTimeout as sleep } from 'node:timers/promises';
import { clockRoutes, type ClockControl } from '../../admin/clock/routes.ts';
import { readableSeconds } from '../../base/text/durations.ts';
import { isoTime } from '../../base/time/iso_time.ts';
import { ControlRefusedError } from '../../control/refused_error.ts';
import { essential } from '../../s3db/database.ts';
import { UnavailableError, UnknownOutcomeError } from '../../s3db/errors.ts';
import { confirmTime } from '../../s3db/time/confirmed_time.ts';
import { clockProof, findProof } from '../process/host_proof.ts';
import type { Feature, FeatureGateway } from './feature.ts';

type Gateway = FeatureGateway<undefined>;

/** Lags from which `health` suggests, and warns. Lifecycle rules count whole days, so a shorter one does little harm. */
const lagsMs = { suggestion: 3_600_000, warning: 24 * 3_600_000 };
/** Time that a person has to answer. It also ends an offer that a killed command has left behind. */
const answerMs = 600_000;
/** After a small jump no request ID expires, so a gateway learns the new time only when it next asks, within ten seconds. */
const maxAttempts = 32;
const pauseMs = 500;
const remedy = "if this host's clock is right, run 's3d admin clock confirm' there; otherwise correct it";

/** Shows how far the store's own time is behind, and lets somebody on the host end that. */
export const clock: Feature = {
  warnings: (gateway) => async () => {
    const lagMs = lagOf(gateway);
    return lagMs < lagsMs.warning ? [] : [`${describeLag(lagMs)}; ${remedy}`];
  },
  suggestions: (gateway) => async () => {
    const lagMs = lagOf(gateway);
    return lagMs < lagsMs.suggestion || lagMs >= lagsMs.warning
      ? []
      : [{ problem: describeLag(lagMs), remedy }];
  },
  routes: (_admin, gateway) =>
    clockRoutes({ read: () => readClocks(gateway), confirm: (timeMs) => confirm(gateway, timeMs) }),
};

/** The time is unknown only until the database has answered, which `health` reports by itself. */
function lagOf({ engine, context }: Gateway): number {
  return context.clock() - (engine.state.timeMs() ?? Infinity);
}

function describeLag(lagMs: number): string {
  return (
    `the store's own clock is ${readableSeconds(lagMs / 1000)} behind this host's, as after the store was off, ` +
    'so lifecycle rules run and object locks end that much later'
  );
}

async function readClocks({ engine, context }: Gateway): ReturnType<ClockControl['read']> {
  const storeMs = engine.state.timeMs();
  if (storeMs === undefined) throw new UnavailableError("the store's time is not known yet");
  return { hostMs: context.clock(), storeMs };
}

async function confirm(gateway: Gateway, timeMs: number): Promise<void> {
  await requireConfirmable(gateway, timeMs);
  const { state, requireFormat } = gateway.engine;
  await requireFormat(11);
  // The first write moves the time. A later one is stamped with it, or fails because its request ID has expired.
  for (let attempt = 1, writes = 0; attempt <= maxAttempts; attempt++) {
    try {
      await state.batch({ conditions: [essential], operations: [confirmTime(timeMs)] });
      if (++writes > 1 && (state.timeMs() ?? 0) >= timeMs) return;
    } catch (error) {
      if (!(error instanceof UnknownOutcomeError) || attempt === maxAttempts) throw error;
    }
    await sleep(pauseMs);
  }
  throw new UnavailableError('the database has not taken the time; upgrade all its replicas, and try again');
}

/** @throws ControlRefusedError */
async function requireConfirmable({ context, view }: Gateway, timeMs: number): Promise<void> {
  if ((await findProof(context.config, clockProof(timeMs))) === undefined) {
    throw new ControlRefusedError(
      'NotOnHost',
      "a key alone can't confirm the time; run 's3d admin clock confirm' on the host of this gateway, with its config",
    );
  }
  const ageMs = context.clock() - timeMs;
  if (ageMs < 0 || ageMs > answerMs) {
    throw new ControlRefusedError(
      'TimeChanged',
      `this host's clock now shows ${isoTime(context.clock())}, not ${isoTime(timeMs)}; run the command again`,
    );
  }
  // A time in the future can't be taken back, so one node that disagrees is enough.
  const [disagreement] = (await view.earlierClocks?.()) ?? [];
  if (disagreement !== undefined)
    throw new ControlRefusedError('ClocksDiffer', `${disagreement}; set both by NTP, and try again`);
}
