/** Parts of the schemas from which control takes its types. The console takes them too, so nothing here may need Node. */
import { z } from 'zod';
import { importableKeyId, importableSecret } from '../iam/store/path_names.ts';

/** A value of a schema as it is sent. */
export type Json<Schema> = DeepReadonly<z.input<Schema>>;
type DeepReadonly<T> = T extends object ? { readonly [Key in keyof T]: DeepReadonly<T[Key]> } : T;

/** Returns the schema of an object that is a type of this name in the document and the SDKs. */
export function named<Shape extends z.ZodRawShape>(id: string, shape: Shape): z.ZodObject<Shape> {
  return z.object(shape).meta({ id });
}

export function wholeNumber(min: number, max: number): z.ZodInt {
  const rule = `expected a whole number from ${min} to ${max}`;
  return z.int(rule).min(min, rule).max(max, rule);
}

export function oneOf<const Choice extends string>(
  choices: readonly Choice[],
): z.ZodEnum<{ [One in Choice]: One }> {
  return z.enum(choices, `expected one of ${choices.join(', ')}`);
}

export const text = z.string();
export const time = z.iso.datetime();

export const requestRate = wholeNumber(1, 1e9);
/** With less, transfers would stand still for so long that clients give up. */
export const byteRate = wholeNumber(16 * 1024, 1e15);

export const accountId = text.regex(/^[^:/*?\s]{1,128}$/, 'expected text without blanks and :/*?');
export const keyId = text.regex(importableKeyId, 'expected 3 to 128 letters, digits and _.@+-');
export const keySecret = text.regex(
  importableSecret,
  'expected 8 to 256 characters, and no control characters',
);
