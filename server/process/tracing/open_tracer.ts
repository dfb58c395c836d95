import type { Tracer } from '../../../base/tracing.ts';
import type { ProcessContext } from '../context.ts';

/**
 * Returns the tracer of this thread, or undefined if tracing is off. The libraries are loaded only if it is on. Call it
 * before the other parts are opened, so that it is closed after them and sends their last spans.
 */
export async function openTracer(
  context: Pick<ProcessContext, 'config' | 'roles' | 'logger' | 'shutdown'>,
): Promise<Tracer | undefined> {
  const { config, roles, logger, shutdown } = context;
  if (config.tracing.endpoint === '') return undefined;
  const options = { ...config.tracing, service: roles.gateway ? 's3d' : 's3d-db', logger };
  const tracer = await import('./otlp_tracer.ts').then(({ OtlpTracer }) => OtlpTracer.open(options));
  shutdown.add('tracing', () => tracer.close());
  return tracer;
}
