import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';

export interface ReceivedSpan {
  readonly traceId: string;
  readonly spanId: string;
  readonly parentId: string;
  readonly name: string;
  /** Attributes of the span and of its process, those with text or small integers. */
  readonly attributes: Readonly<Record<string, string | number | undefined>>;
}

/** Receives OTLP over HTTP on loopback. It decodes the protobuf itself, by the field numbers of OTLP's trace.proto. */
export class OtlpReceiver {
  readonly spans: ReceivedSpan[] = [];
  /** Path and Authorization header of each request. */
  readonly requests: { readonly path: string | undefined; readonly authorization: string | undefined }[] = [];
  /** Whether requests are left without an answer. */
  hangs = false;
  readonly #server: Server = createServer((request, response) => {
    this.requests.push({ path: request.url, authorization: request.headers.authorization });
    if (this.hangs) return;
    buffer(request).then(
      (body) => {
        this.spans.push(...spansOf(body));
        response.end();
      },
      () => response.destroy(),
    );
  });

  static async start(): Promise<OtlpReceiver> {
    const receiver = new OtlpReceiver();
    await once(receiver.#server.listen(0, '127.0.0.1'), 'listening');
    return receiver;
  }

  /** `HOST:PORT`. */
  get address(): string {
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }
}

function spansOf(request: Buffer): ReceivedSpan[] {
  return messages(request, 1).flatMap((resourceSpans) => {
    const ofProcess = attributesOf(messages(resourceSpans, 1).flatMap((resource) => messages(resource, 1)));
    const spans = messages(resourceSpans, 2).flatMap((scopeSpans) => messages(scopeSpans, 2));
    return spans.map((span) => {
      const text = (field: number, encoding: BufferEncoding): string =>
        messages(span, field)[0]?.toString(encoding) ?? '';
      const attributes = { ...ofProcess, ...attributesOf(messages(span, 9)) };
      return {
        traceId: text(1, 'hex'),
        spanId: text(2, 'hex'),
        parentId: text(4, 'hex'),
        name: text(5, 'utf8'),
        attributes,
      };
    });
  });
}

function attributesOf(pairs: readonly Buffer[]): ReceivedSpan['attributes'] {
  return Object.fromEntries(
    pairs.map((pair) => {
      const [[, value] = []] = messages(pair, 2).flatMap(fieldsOf);
      return [String(messages(pair, 1)[0]), typeof value === 'object' ? value.toString() : value];
    }),
  );
}

function messages(bytes: Buffer, field: number): Buffer[] {
  return fieldsOf(bytes).flatMap(([number, value]) =>
    number === field && typeof value === 'object' ? [value] : [],
  );
}

function fieldsOf(bytes: Buffer): [number: number, value: number | Buffer][] {
  let at = 0;
  const varint = (): number => {
    const byte = bytes.readUInt8(at++);
    return byte < 128 ? byte : byte - 128 + 128 * varint();
  };
  const fields: [number, number | Buffer][] = [];
  while (at < bytes.length) {
    const tag = varint();
    const wireType = tag % 8;
    const value = wireType === 1 ? 8 : wireType === 5 ? 4 : varint();
    fields.push([tag >> 3, wireType === 0 ? value : bytes.subarray(at, at + value)]);
    if (wireType !== 0) at += value;
  }
  return fields;
}
