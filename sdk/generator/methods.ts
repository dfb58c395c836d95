import type { Answer, OpenApiDocument, Operation, Schema } from '../../admin/http/model.ts';

/** An operation as both SDKs offer it. */
export interface Method {
  readonly name: string;
  readonly summary: string;
  readonly verb: string;
  readonly path: string;
  readonly inputs: readonly Input[];
  /** Method of the hand-written transport that reads the answer. */
  readonly reader: 'json' | 'text' | 'download' | 'headers' | 'nothing';
  /** Schema of a JSON answer. */
  readonly result: Schema;
}

export interface Field {
  readonly name: string;
  readonly required: boolean;
  readonly schema: Schema;
}

/** Argument of a method. */
export interface Input extends Field {
  /** Where it is sent. `fields`: in the JSON body. `json` and `upload`: as the whole body. */
  readonly place: 'path' | 'query' | 'headers' | 'fields' | 'json' | 'upload';
  readonly wireName: string;
}

export const notice = 'Generated from the OpenAPI document by `make sdk`. Do not edit.';

/** Returns the operations that an administrator's key can call. */
export function methodsOf(document: OpenApiDocument): Method[] {
  return Object.entries(document.paths).flatMap(([path, operations]) =>
    Object.entries(operations)
      .filter(([, { security = [] }]) => security.length === 0 || security.some((way) => 'basic' in way))
      .map(([verb, operation]) => {
        const success = Object.entries(operation.responses).find(([status]) => status.startsWith('2'))?.[1];
        if (success === undefined) throw new Error(`${operation.operationId} has no successful answer`);
        return {
          name: operation.operationId,
          summary: operation.summary,
          verb: verb.toUpperCase(),
          path,
          inputs: [...parameterInputs(operation), ...bodyInputs(operation)],
          reader: readerOf(success),
          result: success.content?.['application/json']?.schema ?? {},
        };
      }),
  );
}

function readerOf({ content, headers }: Answer): Method['reader'] {
  if (content === undefined) return headers === undefined ? 'nothing' : 'headers';
  if ('application/json' in content) return 'json';
  return 'text/plain' in content ? 'text' : 'download';
}

function parameterInputs({ parameters }: Operation): Input[] {
  return parameters.map(({ name, in: place, required, schema, description }) =>
    input(place === 'header' ? 'headers' : place, {
      name,
      required,
      schema: description === undefined ? schema : { ...schema, description },
    }),
  );
}

function bodyInputs({ requestBody }: Operation): Input[] {
  if (requestBody === undefined) return [];
  const schema = requestBody.content['application/json']?.schema;
  if (schema?.properties !== undefined) return propertiesOf(schema).map((field) => input('fields', field));
  if (schema !== undefined) return [input('json', { name: 'body', required: true, schema })];
  const length = { type: 'integer', description: 'Size of the body in bytes. Needed for a stream.' } as const;
  return [
    input('upload', { name: 'body', required: true, schema: { type: 'string', format: 'binary' } }),
    input('headers', { name: 'Content-Length', required: false, schema: length }),
    input('headers', { name: 'Content-Type', required: false, schema: { type: 'string' } }),
  ];
}

function input(place: Input['place'], field: Field): Input {
  return { ...field, place, wireName: field.name, name: field.name.toLowerCase().replaceAll('-', '_') };
}

export function propertiesOf({ properties = {}, required = [] }: Schema): Field[] {
  return Object.entries(properties).map(([name, schema]) => ({
    name,
    schema,
    required: required.includes(name),
  }));
}

/** Returns the arguments of the transport, each with the one input that is its value or the inputs that it maps. */
export function transportArguments({ inputs }: Method): [name: string, value: Input | Input[]][] {
  return [...Map.groupBy(inputs, ({ place }) => place)].flatMap<[string, Input | Input[]]>(
    ([place, group]) =>
      place === 'json' || place === 'upload'
        ? group.map((whole): [string, Input] => [place, whole])
        : [[place, group]],
  );
}

/** Returns the name of the schema that a `$ref` points to. */
export function referencedName(reference: string): string {
  return reference.slice(reference.lastIndexOf('/') + 1);
}

/** Returns the schema of a map's values. */
export function valuesOf(schema: Schema): Schema {
  if (schema.additionalProperties !== undefined) return schema.additionalProperties;
  throw new Error(`a nested object needs a named schema: ${JSON.stringify(schema)}`);
}
