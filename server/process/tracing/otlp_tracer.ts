import { hostname } from 'node:os';
import * as api from '@opentelemetry/api';
import { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-proto';
import { resourceFromAttributes } from '@opentelemetry/resources';
import {
  AlwaysOnSampler,
  BatchSpanProcessor,
  TracerProvider,
  type SpanExporter,
} from '@opentelemetry/sdk-trace';
import type { Logger } from '../../../base/logger.ts';
import type { Span, SpanEnd, SpanStart, Tracer } from '../../../base/tracing.ts';
import { withTimeout } from '../../../base/async/waiting.ts';
import { readVersion } from '../../version.ts';

interface OtlpOptions {
  /** URL of the receiver. Without a path, the standard `/v1/traces` is added. */
  readonly endpoint: string;
  readonly authorization?: string | undefined;
  readonly service: string;
  readonly logger: Logger;
}

/** Finished spans that may wait for the receiver. Further ones are dropped. */
const maxQueueSize = 4096;
const maxAttributeLength = 1024;
const sendAfterMs = 1000;
/** Time for sending one batch, with its retries. */
const sendMs = 4000;
/** Time for which a process that stops waits for the receiver. */
const closeMs = 2000;
const warnEveryMs = 60_000;

const kinds = { server: api.SpanKind.SERVER, client: api.SpanKind.CLIENT, internal: api.SpanKind.INTERNAL };

/** Sends spans to an OpenTelemetry collector, in the background. It records every span: the gateway has done the sampling. */
export class OtlpTracer implements Tracer {
  readonly #provider: TracerProvider;
  readonly #tracer: api.Tracer;
  readonly #logger: Logger;

  private constructor(provider: TracerProvider, logger: Logger) {
    this.#provider = provider;
    this.#tracer = provider.getTracer('s3d');
    this.#logger = logger;
  }

  static async open(options: OtlpOptions): Promise<OtlpTracer> {
    const provider = new TracerProvider({
      sampler: new AlwaysOnSampler(),
      spanLimits: { attributeValueLengthLimit: maxAttributeLength },
      resource: resourceFromAttributes({
        'service.name': options.service,
        'service.version': await readVersion(),
        'host.name': hostname(),
        'process.pid': process.pid,
      }),
      spanProcessors: [
        new BatchSpanProcessor({
          exporter: exporterTo(options),
          maxQueueSize,
          scheduledDelayMillis: sendAfterMs,
        }),
      ],
    });
    return new OtlpTracer(provider, options.logger);
  }

  start(name: string, start: SpanStart & { readonly parent?: Uint8Array | undefined }): Span {
    const parent = start.parent === undefined ? api.ROOT_CONTEXT : remoteContext(start.parent);
    return new OtlpSpan(this.#tracer, { ...start, name, parent });
  }

  /** Sends the last spans. A receiver that doesn't take them is no failure of this process. */
  async close(): Promise<void> {
    const problem = await withTimeout(
      this.#provider.shutdown().then(() => undefined, reasonOf),
      { ms: closeMs, late: () => `no answer in ${closeMs} ms` },
    );
    if (problem !== undefined) this.#logger.warn({ reason: problem }, 'the last spans were not sent');
  }
}

class OtlpSpan implements Span {
  readonly #tracer: api.Tracer;
  readonly #span: api.Span;

  constructor(
    tracer: api.Tracer,
    start: SpanStart & { readonly name: string; readonly parent: api.Context },
  ) {
    const { name, kind, attributes = {}, parent } = start;
    this.#tracer = tracer;
    this.#span = tracer.startSpan(name, { kind: kinds[kind], attributes }, parent);
  }

  get ids(): Uint8Array {
    const { traceId, spanId } = this.#span.spanContext();
    return Buffer.from(traceId + spanId, 'hex');
  }

  get hasEnded(): boolean {
    return !this.#span.isRecording();
  }

  startChild(name: string, start: SpanStart): Span {
    return new OtlpSpan(this.#tracer, {
      ...start,
      name,
      parent: api.trace.setSpan(api.ROOT_CONTEXT, this.#span),
    });
  }

  end({ name, attributes = {}, error }: SpanEnd = {}): void {
    if (this.hasEnded) return;
    if (name !== undefined) this.#span.updateName(name);
    if (error !== undefined)
      this.#span.setStatus({ code: api.SpanStatusCode.ERROR }).setAttribute('error.type', error);
    this.#span.setAttributes(attributes).end();
  }
}

function remoteContext(ids: Uint8Array): api.Context {
  const hex = Buffer.from(ids).toString('hex');
  return api.trace.setSpanContext(api.ROOT_CONTEXT, {
    traceId: hex.slice(0, 32),
    spanId: hex.slice(32),
    traceFlags: api.TraceFlags.SAMPLED,
    isRemote: true,
  });
}

/** Returns an exporter that logs its failures, which the library keeps to itself. */
function exporterTo({ endpoint, authorization, logger }: OtlpOptions): SpanExporter {
  const url = new URL(endpoint);
  if (url.pathname === '/') url.pathname = '/v1/traces';
  const exporter = new OTLPTraceExporter({
    url: url.href,
    headers: authorization === undefined ? {} : { authorization },
    timeoutMillis: sendMs,
  });
  let warnedMs = -Infinity;
  return {
    export: (spans, done) =>
      exporter.export(spans, (result) => {
        if (result.error !== undefined && performance.now() - warnedMs >= warnEveryMs) {
          warnedMs = performance.now();
          logger.warn(
            { collector: url.origin, reason: reasonOf(result.error) },
            'spans are dropped, because the collector does not take them; check [tracing] endpoint',
          );
        }
        done(result);
      }),
    shutdown: () => exporter.shutdown(),
  };
}

/** A connection that fails on several addresses has a code, but no message. */
function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.message === '' ? ((error as NodeJS.ErrnoException).code ?? error.name) : error.message;
}
