import { readableMs } from '../../../base/text/durations.ts';
import { readableBytes } from '../../../base/text/byte_sizes.ts';
import type { RequestRecord } from '../../../s3/watch/request_record.ts';
import { fieldsText } from '../../../base/text/fields_text.ts';
import type { Call } from '../../cli/call.ts';
import { dayMs, milliseconds, requestFilter, wholeNumber } from './arguments.ts';
import { resourceOf } from './format.ts';
import { Gateway } from './gateway.ts';
import { watchStreams } from './streams.ts';

/** `s3d admin trace`. */
export async function trace(call: Call): Promise<number> {
  const query = await requestFilter(call);
  let left = wholeNumber(call, 'count', { min: 1, max: 1e9 }) ?? Infinity;
  const durationMs = await milliseconds(call, 'duration', { min: 100, max: 7 * dayMs });
  const gateways = await Gateway.select(call);
  const done = new AbortController();
  const timer = durationMs === undefined ? undefined : setTimeout(() => done.abort(), durationMs);
  try {
    return await watchStreams(call, {
      gateways,
      path: '/diagnostics/trace',
      query,
      items: 'requests',
      done: done.signal,
      print: (line, { name }) => {
        if (line.type !== 'request') return;
        call.output.listing(
          { ...line, gateway: name },
          requestText(line, gateways.length > 1 ? name : undefined),
        );
        left -= 1;
        if (left === 0) done.abort();
      },
    });
  } finally {
    clearTimeout(timer);
  }
}

function requestText(record: RequestRecord, gateway: string | undefined): string {
  return [
    record.time,
    String(record.status),
    record.operation === 'none' ? record.method : record.operation,
    resourceOf(record),
    readableMs(record.duration_ms),
    `in ${readableBytes(record.received_bytes)}`,
    `out ${readableBytes(record.sent_bytes)}`,
    ...fieldsText({
      error: record.error_code,
      reason: record.reason,
      broken: record.broken ? true : undefined,
      client: record.client,
      caller: record.access_key_id,
      id: record.request_id,
      trace: record.trace_id,
      gateway,
    }),
  ].join('  ');
}
