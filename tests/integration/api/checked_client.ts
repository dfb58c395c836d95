import { Agent, request } from 'undici';
import { expect } from 'vitest';
import { z } from 'zod';
import { openApiDocument } from '../../../admin/openapi/document.ts';
import type { Operation, Schema } from '../../../admin/http/model.ts';
import { referencedName } from '../../../sdk/generator/methods.ts';
import { testKeys } from '../../harness/test_config.ts';
import type { AdminStore } from './store.ts';

const document = openApiDocument();

interface Sent {
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  readonly json?: object;
  /** Default: those of the administrator. */
  readonly keys?: typeof testKeys;
}

interface Received {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly text: string;
  readonly json: Record<string, unknown>;
}

/** HTTP client that checks every answer, and every request that succeeded, against the OpenAPI document. */
export class CheckedClient {
  /** IDs of the operations that haven't succeeded yet. */
  readonly untried = new Set(
    Object.values(document.paths).flatMap((path) =>
      Object.values(path).map(({ operationId }) => operationId),
    ),
  );
  readonly #endpoint: string;
  readonly #agent: Agent;

  constructor({ endpoint, ca }: AdminStore) {
    this.#endpoint = endpoint;
    this.#agent = new Agent({ connect: { ca } });
  }

  /** @param line method and target, such as `GET /buckets?prefix=a` */
  async send(line: string, sent: Sent = {}): Promise<Received> {
    const [method = '', target = ''] = line.split(' ');
    const url = new URL(target, this.#endpoint);
    const { accessKeyId, secretAccessKey } = sent.keys ?? testKeys;
    const {
      statusCode: status,
      headers,
      body,
    } = await request(url, {
      method,
      dispatcher: this.#agent,
      headers: { authorization: `Basic ${btoa(`${accessKeyId}:${secretAccessKey}`)}`, ...sent.headers },
      body: sent.json === undefined ? (sent.body ?? null) : JSON.stringify(sent.json),
    });
    const text = String(headers['content-type']).includes('ndjson')
      ? await firstChunk(body)
      : await body.text();
    const operation = operationOf(method, url.pathname);
    const answer =
      operation.responses[status] ?? (status >= 400 ? operation.responses['default'] : undefined);
    if (answer === undefined) throw new Error(`${line}: status ${status} is not documented`);
    for (const name of Object.keys(answer.headers ?? {})) expect(headers).toHaveProperty(name.toLowerCase());
    if (status < 300) {
      checkRequest(operation, { url, json: sent.json });
      this.untried.delete(operation.operationId);
    }
    const schema = method === 'HEAD' ? undefined : answer.content?.['application/json']?.schema;
    if (answer.content === undefined) expect(text).toBe('');
    if (schema === undefined) return { status, headers, text, json: {} };
    expect(headers['content-type']).toContain('application/json');
    const json = JSON.parse(text) as Received['json'];
    expect(violations(json, schema), line).toEqual([]);
    return { status, headers, text, json };
  }

  close(): Promise<void> {
    return this.#agent.close();
  }
}

/** Reads the beginning of a stream that has no end, and closes it. */
async function firstChunk(body: AsyncIterable<Buffer>): Promise<string> {
  for await (const chunk of body) return chunk.toString();
  return '';
}

function operationOf(method: string, path: string): Operation {
  for (const [route, operations] of Object.entries(document.paths)) {
    const pattern = new RegExp(`^${route.replace('{key}', '.+').replace(/\{\w+\}/g, '[^/]+')}$`);
    const operation = operations[method.toLowerCase()];
    if (operation !== undefined && pattern.test(path)) return operation;
  }
  throw new Error(`${method} ${path} is not documented`);
}

function checkRequest(operation: Operation, { url, json }: { url: URL; json: object | undefined }): void {
  const known = operation.parameters.filter((one) => one.in === 'query').map(({ name }) => name);
  for (const name of url.searchParams.keys()) expect(known).toContain(name);
  const schema = operation.requestBody?.content['application/json']?.schema;
  if (schema === undefined) expect(json).toBeUndefined();
  else expect(violations(json, schema), url.pathname).toEqual([]);
}

/** Returns how a value differs from a schema. The document allows unknown fields, but here they count. */
export function violations(value: unknown, schema: Schema): readonly object[] {
  const closed = JSON.stringify(schema, (_, part: Schema) => {
    const whole = part.$ref === undefined ? part : document.components.schemas[referencedName(part.$ref)]!;
    return whole.properties === undefined ? whole : { ...whole, additionalProperties: false };
  });
  return (
    z.fromJSONSchema(JSON.parse(closed) as z.core.JSONSchema.JSONSchema).safeParse(value).error?.issues ?? []
  );
}
