/** How a subject's `api.ts` describes its routes. The console's types come from here too, so nothing may need Node. */
import { z } from 'zod';
import { named, type Json } from '../../control/schema.ts';
import type { Answer, Content, Security } from './model.ts';

export { named, oneOf, text, time, wholeNumber, type Json } from '../../control/schema.ts';

/** Routes by their line: `METHOD /path/{parameter}`. */
export type Routes = Readonly<Record<string, Route>>;

export interface Route {
  /** Name of the method in the SDKs. */
  readonly id: string;
  readonly summary: string;
  /** Default: an administrator's key, or under `/account/` any key. */
  readonly security?: Security;
  /** Actions that the key's own policy must grant. This is for routes that cover the buckets of all accounts. */
  readonly grants?: readonly string[];
  /** Default: each parameter is plain text. */
  readonly path?: z.ZodObject;
  /** A strict object also refuses unknown and repeated parameters. A misspelled filter would otherwise list everything. */
  readonly query?: z.ZodObject;
  /** Only for the document: S3 reads them. */
  readonly headers?: z.ZodObject;
  readonly body?: z.ZodType;
  /** Default: 64 KiB. */
  readonly maxBodyBytes?: number;
  /** Message for a request that doesn't fit the schemas. Default: what is wrong with which field. */
  readonly refusal?: string;
  /** JSON body of a success. */
  readonly answer?: z.ZodType;
  /** Status of a success. Default: 200. */
  readonly status?: 201 | 202;
  /** Description of the successful response in the OpenAPI document. Default: "Success." */
  readonly meaning?: string;
  /** Request body that isn't JSON. */
  readonly upload?: Content;
  /** Further answers by status, and those that aren't JSON. Errors are added to every route. */
  readonly otherAnswers?: Readonly<
    Record<string, Omit<Answer, 'content'> & { readonly content?: Content | z.ZodType }>
  >;
}

/** Names of the parameters in the path of a line. */
export type PathNames<Line> = Line extends `${string}{${infer Name}}${infer Rest}`
  ? Name | PathNames<Rest>
  : never;

export type AnswerOf<R> = R extends { readonly answer: infer Schema } ? Json<Schema> : never;

/** Returns the schema of an object whose fields the API leaves open. */
export function anyObject<T extends object = object>(): z.ZodType<T, T> {
  return z
    .custom<T>((value) => typeof value === 'object' && value !== null && !Array.isArray(value))
    .meta({ type: 'object', additionalProperties: {} });
}

export const outcome = named('Outcome', { status: z.enum(['ok', 'done', 'accepted']) });
