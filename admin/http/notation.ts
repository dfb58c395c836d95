/** Short forms for the parts of the OpenAPI document. Names of optional fields and parameters end in `?`. */
import type { Answer, Content, Schema, Schemas, Security } from './model.ts';

/** Routes of one subject, by `METHOD /path/{parameter}`, and the named schemas that they use. */
export interface Subject {
  readonly schemas: Schemas;
  readonly routes: Readonly<Record<string, Route>>;
}

export interface Route {
  /** Name of the method in the SDKs. */
  readonly id: string;
  readonly summary: string;
  /** Default: an administrator's key. */
  readonly security?: Security;
  /** Parameters in the path that aren't plain text. */
  readonly path?: Schemas;
  readonly query?: Schemas;
  readonly headers?: Schemas;
  readonly body?: Content;
  /** Answers by status. Errors are added to every route. */
  readonly answers: Readonly<Record<number, Answer>>;
}

export const text: Schema = { type: 'string' };
export const integer: Schema = { type: 'integer' };
export const number: Schema = { type: 'number' };
export const boolean: Schema = { type: 'boolean' };
export const time: Schema = { type: 'string', format: 'date-time' };
export const anything: Schema = {};

export function described(schema: Schema, description: string): Schema {
  return { ...schema, description };
}

export function between(minimum: number, maximum: number): Schema {
  return { type: 'integer', minimum, maximum };
}

export function oneOf(...values: string[]): Schema {
  return { type: 'string', enum: values };
}

export function nullable(schema: Schema): Schema {
  return { anyOf: [schema, { type: 'null' }] };
}

export function list(items: Schema): Schema {
  return { type: 'array', items };
}

export function map(values: Schema): Schema {
  return { type: 'object', additionalProperties: values };
}

export function ref(name: string): Schema {
  return { $ref: `#/components/schemas/${name}` };
}

export function object(schemas: Schemas): Schema {
  const fields = fieldsOf(schemas);
  return {
    type: 'object',
    properties: Object.fromEntries(fields.map(({ name, schema }) => [name, schema])),
    required: fields.filter(({ required }) => required).map(({ name }) => name),
  };
}

export function fieldsOf(schemas: Schemas): { name: string; required: boolean; schema: Schema }[] {
  return Object.entries(schemas).map(([name, schema]) => ({
    name: name.replace('?', ''),
    required: !name.endsWith('?'),
    schema,
  }));
}

export function json(schema: Schema): Content {
  return { 'application/json': { schema } };
}

/** Returns an answer whose JSON body has a named schema. */
export function answer(name: string, description = 'Success.'): Answer {
  return { description, content: json(ref(name)) };
}
