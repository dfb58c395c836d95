import { durationText } from '../../../base/text/durations.ts';
import type { Call } from '../../cli/call.ts';
import type { Query } from './gateway.ts';

interface Range {
  readonly min: number;
  readonly max: number;
}

export const dayMs = 86_400_000;

/** @throws UsageError */
export function wholeNumber(call: Call, flag: string, { min, max }: Range): number | undefined {
  const value = call.number(flag);
  if (value !== undefined && (!Number.isInteger(value) || value < min || value > max)) {
    throw call.mistake(
      `-${flag} expects a whole number from ${min} to ${max}, got '${call.text(flag) ?? ''}'`,
    );
  }
  return value;
}

/** @throws UsageError */
export async function milliseconds(
  call: Call,
  flag: string,
  { min, max }: Range,
): Promise<number | undefined> {
  const ms = await call.durationMs(flag);
  if (ms !== undefined && (ms < min || ms > max)) {
    const range = `from ${durationText(min)} to ${durationText(max)}`;
    throw call.mistake(`-${flag} expects a duration ${range}, got '${call.text(flag) ?? ''}'`);
  }
  return ms;
}

/** Returns the flags that select requests as query parameters. The gateway checks the operation and the status. */
export async function requestFilter(call: Call): Promise<Query> {
  return {
    bucket: call.text('bucket'),
    prefix: call.text('prefix'),
    operation: call.text('operation'),
    status: call.text('status'),
    errors: call.has('errors') ? true : undefined,
    slower_than_ms: await milliseconds(call, 'slower-than', { min: 0, max: dayMs }),
    access_key_id: call.text('caller'),
  };
}
