import type { OpenApiDocument, Schema } from '../../admin/http/model.ts';
import {
  methodsOf,
  notice,
  propertiesOf,
  referencedName,
  transportArguments,
  valuesOf,
  type Field,
  type Method,
} from './methods.ts';

const results = { text: 'string', download: 'Download', headers: 'ObjectInfo', nothing: 'void' };

/** Returns the source of the types and the client class, not yet formatted. */
export function typescriptClient(document: OpenApiDocument): string {
  const types = Object.entries(document.components.schemas).map(
    ([name, schema]) => `export interface ${name} ${members(propertiesOf(schema))}`,
  );
  return `// ${notice}
    import type { Download, ObjectInfo, Upload } from './bodies.ts';
    import { Transport, type CallOptions, type ClientOptions } from './transport.ts';

    ${types.join('\n\n')}

    /** Client of an admin listener. Its methods reject with an ApiError or a TransportError, and never retry. */
    export class Client {
      readonly #transport: Transport;

      constructor(options: ClientOptions) { this.#transport = new Transport(options); }

      /** Closes all connections, also those of running calls. */
      close(): void { this.#transport.close(); }

      ${methodsOf(document).map(methodSource).join('\n\n')}
    }`;
}

function methodSource(method: Method): string {
  const { inputs, reader } = method;
  const fallback = inputs.some(({ required }) => required) ? '' : ' = {}';
  const request = inputs.length === 0 ? '' : `request: ${members(inputs)}${fallback}, `;
  const parts = transportArguments(method).map(([place, value]) =>
    Array.isArray(value)
      ? `${place}: { ${value.map(({ wireName, name }) => `'${wireName}': request.${name}`).join(', ')} }`
      : `${place}: request.${value.name}`,
  );
  const result = reader === 'json' ? typeOf(method.result) : results[reader];
  return `/** ${method.summary} */
    ${method.name}(${request}options?: CallOptions): Promise<${result}> {
      return this.#transport.${reader}({ method: '${method.verb}', route: '${method.path}', ${[...parts, 'options'].join(', ')} });
    }`;
}

function members(fields: readonly Field[]): string {
  const lines = fields.map(({ name, required, schema }) => {
    const comment = schema.description === undefined ? '' : `\n/** ${schema.description} */\n`;
    return `${comment}${name}${required ? `: ${typeOf(schema)}` : `?: ${typeOf(schema)} | undefined`};`;
  });
  return `{ ${lines.join(' ')} }`;
}

function typeOf(schema: Schema): string {
  if (schema.$ref !== undefined) return referencedName(schema.$ref);
  if (schema.anyOf !== undefined) return schema.anyOf.map(typeOf).join(' | ');
  if (schema.enum !== undefined) return schema.enum.map((value) => JSON.stringify(value)).join(' | ');
  if (schema.format === 'binary') return 'Upload';
  if (schema.type === 'array') return `(${typeOf(schema.items ?? {})})[]`;
  if (schema.type === 'object') return `Record<string, ${typeOf(valuesOf(schema))}>`;
  return schema.type === 'integer' ? 'number' : (schema.type ?? 'unknown');
}
