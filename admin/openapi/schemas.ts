import { z } from 'zod';
import { given } from '../../base/given.ts';
import type { Schema, Schemas } from '../http/model.ts';

type Source = z.core.JSONSchema.JSONSchema;

/** Converts the schemas of zod to those of the document, and collects the ones that have a name. */
export class SchemaCollector {
  readonly #named: Record<string, Source> = {};

  convert(schema: z.ZodType): Schema {
    // As an item, a schema that has a name becomes a reference like all others.
    const { items, $defs } = z.toJSONSchema(z.array(schema), { io: 'input', unrepresentable: 'any' });
    Object.assign(this.#named, $defs);
    return reduced(items as Source);
  }

  /** Returns the named schemas in alphabetical order. */
  named(): Schemas {
    return reducedEach(Object.entries(this.#named).sort(([a], [b]) => (a < b ? -1 : 1)));
  }
}

/** Keeps what the SDK generator understands. Objects stay open, because later versions may add fields to answers. */
function reduced(source: Source): Schema {
  const {
    $ref,
    type,
    format,
    anyOf,
    items,
    properties,
    required = [],
    additionalProperties: values,
  } = source;
  if (Array.isArray(type)) {
    const alternatives = (type as Source['type'][]).map((one) => ({ type: one }) as Schema);
    return { anyOf: alternatives, ...given({ description: source.description }) };
  }
  // zod gives every integer the limits of JavaScript's numbers.
  const limit = (value = Infinity): number | undefined =>
    Math.abs(value) < Number.MAX_SAFE_INTEGER ? value : undefined;
  return given({
    $ref: $ref?.replace('#/$defs/', '#/components/schemas/'),
    type,
    format: format === 'date-time' ? ('date-time' as const) : undefined,
    enum: source.enum?.map(String),
    minimum: limit(source.minimum),
    maximum: limit(source.maximum),
    anyOf: anyOf?.map(reduced),
    items: items === undefined ? undefined : reduced(items as Source),
    properties: properties && reducedEach(Object.entries(properties)),
    required: properties && required,
    additionalProperties: typeof values === 'object' ? reduced(values) : undefined,
    description: source.description,
  });
}

function reducedEach(entries: readonly [string, Source | boolean][]): Schemas {
  return Object.fromEntries(entries.map(([name, source]) => [name, reduced(source as Source)]));
}
