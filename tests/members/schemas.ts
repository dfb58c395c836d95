/** Reads the schemas that each client of the AWS SDK exports under names that end in `$`. */

export interface Member {
  readonly name: string;
  readonly place: 'header' | 'query' | 'body' | 'whole';
  /** Name of the header, parameter or element. Members of the place `whole`, such as a key or a payload, need none. */
  readonly wireName: string;
  /** Structure of the member, or of its entries if it is a list. */
  readonly shape: Shape | undefined;
}

export interface Shape {
  readonly name: string;
  readonly members: readonly Member[];
}

export interface OperationSchema {
  readonly input: readonly Member[];
  readonly output: readonly Member[];
}

/** A schema is an array of its kind, namespace, name and traits, and then its parts. */
const kinds = { list: 1, map: 2, structure: 3, union: 4, operation: 9 };
/** Traits without a value can be the bits of a number. These are `httpLabel` and `httpPayload`. */
const wholeBits = 1 | 16;

type Traits = number | Readonly<Record<string, string>>;

export function operationsOf(sdk: object): Map<string, OperationSchema> {
  const operations = new Map<string, OperationSchema>();
  for (const schema of Object.values(sdk)) {
    if (!Array.isArray(schema) || schema[0] !== kinds.operation) continue;
    const [input = [], output = []] = schema.slice(4).map((part) => shapeOf(part)?.members);
    operations.set(String(schema[2]), { input, output });
  }
  return operations;
}

function shapeOf(schema: unknown): Shape | undefined {
  if (typeof schema === 'function') return shapeOf((schema as () => unknown)());
  if (!Array.isArray(schema)) return undefined;
  if (hasTraits(schema)) return shapeOf(schema[0]);
  const [kind, , name, , names, parts] = schema as [number, string, string, Traits, string[], unknown[]];
  if (kind === kinds.list || kind === kinds.map) return shapeOf(schema.at(-1));
  if (kind !== kinds.structure && kind !== kinds.union) return undefined;
  return { name, members: names.map((member, at) => memberOf(member, parts[at])) };
}

function hasTraits(schema: unknown): schema is [unknown, Traits] {
  return Array.isArray(schema) && schema.length === 2;
}

function memberOf(name: string, schema: unknown): Member {
  const traits = hasTraits(schema) ? schema[1] : 0;
  const member: Member = { name, place: 'body', wireName: name, shape: shapeOf(schema) };
  if (typeof traits === 'number') return (traits & wholeBits) === 0 ? member : { ...member, place: 'whole' };
  const { httpHeader, httpQuery, httpPrefixHeaders, httpPayload, xmlName = name } = traits;
  if (httpHeader !== undefined) return { ...member, place: 'header', wireName: httpHeader.toLowerCase() };
  if (httpQuery !== undefined) return { ...member, place: 'query', wireName: httpQuery };
  if ((httpPrefixHeaders ?? httpPayload) !== undefined) return { ...member, place: 'whole' };
  return { ...member, wireName: xmlName };
}
