import { expect, it } from 'vitest';
import { RecordingTracer } from '../../base/testing/recording_tracer.ts';
import { activeSpans } from '../../base/tracing.ts';
import type { Exchange } from '../exchange.ts';
import { RequestHeaders } from '../http/headers.ts';
import { parseTraceparent, requestSpans } from './request_spans.ts';

const traceId = '0af7651916cd43dd8448eb211c80319c';
const spanId = 'b7ad6b7169203331';

it.each([
  [`00-${traceId}-${spanId}-01`, 0.25, false],
  [`00-${'0'.repeat(31)}1-${spanId}-03`, 0.25, false],
  [`00-${traceId}-${spanId}-00`, 0.23, true],
  ['nonsense', 0.23, true],
])('with traceparent %s and the random number %d, tracing is %s', async (header, random, isTraced) => {
  const tracer = new RecordingTracer();
  const exchange = {
    headers: RequestHeaders.fromRaw(['Traceparent', header]),
    onSettled: [],
  } as unknown as Exchange;
  let active = 0;
  await requestSpans({ tracer, sampleRatio: 0.25, random: () => random }).watch(exchange, async () => {
    await Promise.resolve();
    active = activeSpans()?.length ?? 0;
  });
  expect([tracer.spans.length, active]).toEqual(isTraced ? [1, 1] : [0, 0]);
});

it.each([
  [`00-${traceId}-${spanId}-01`, true],
  [`01-${traceId}-${spanId}-01-later`, true],
  [`00-${traceId}-${spanId}-01-more`, false],
  [`00-${traceId}-${spanId}-01,00-${traceId}-${spanId}-01`, false],
  [`ff-${traceId}-${spanId}-01`, false],
  [`00-${traceId.toUpperCase()}-${spanId}-01`, false],
  [`00-${'0'.repeat(32)}-${spanId}-01`, false],
  [`00-${traceId}-${'0'.repeat(16)}-01`, false],
])('the header %s is valid: %s', (header, isValid) => {
  expect(parseTraceparent(header)).toEqual(isValid ? Buffer.from(traceId + spanId, 'hex') : undefined);
});
