import type { Content, OpenApiDocument, Operation, Schema } from '../../admin/http/model.ts';

/** Returns the reference of the REST API as a page of the guide. */
export function markdownReference(document: OpenApiDocument): string {
  const routes = Object.entries(document.paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({
      title: `${method.toUpperCase()} ${path}`,
      operation,
    })),
  );
  const subjects = Map.groupBy(routes, ({ operation }) => operation.tags.join(', '));
  const blocks = [
    '# REST reference',
    '<!-- `make sdk` generates this page from admin/SUBJECT/api.ts. -->',
    `${document.info.description} [api.md](api.md) has examples.`,
    'A route accepts `basic` and `sigv4`, unless it says otherwise. Errors have an [ErrorBody](#errorbody).',
    table(
      ['authentication', 'meaning'],
      Object.entries(document.components.securitySchemes).map(([name, scheme]) => [
        `\`${name}\``,
        'description' in scheme ? String(scheme.description) : '',
      ]),
    ),
    ...[...subjects].flatMap(([subject, members]) => [
      `## Routes: ${subject}`,
      ...members.flatMap(({ title, operation }) => [`### \`${title}\``, ...describeOperation(operation)]),
    ]),
    '## Types',
    ...Object.entries(document.components.schemas).flatMap(([name, schema]) => [
      `### ${name}`,
      schema.description ?? '',
      schema.properties === undefined ? typeOf(schema) : fieldTable(schema),
    ]),
  ];
  return `${blocks.filter((block) => block !== '').join('\n\n')}\n`;
}

function describeOperation({ summary, security, parameters, requestBody, responses }: Operation): string[] {
  const schemes = security?.map((one) => Object.keys(one).map((name) => `\`${name}\``)[0] ?? 'none');
  const answers = Object.entries(responses).filter(([status]) => status !== 'default');
  return [
    summary,
    schemes === undefined ? '' : `Authentication: ${schemes.join(' or ') || 'none'}.`,
    table(
      ['parameter', 'in', 'type', 'meaning'],
      parameters.map((one) => [
        nameOf(one.name, one.required),
        one.in,
        typeOf(one.schema),
        one.description ?? one.schema.description ?? '',
      ]),
    ),
    ...(requestBody === undefined
      ? []
      : [`Request body: ${bodyOf(requestBody.content)}.`, ...fieldTables(requestBody.content)]),
    table(
      ['status', 'body', 'meaning'],
      answers.map(([status, { content, description }]) => [status, bodyOf(content), description]),
    ),
    ...answers.flatMap(([, { content }]) => fieldTables(content)),
  ];
}

function bodyOf(content: Content = {}): string {
  return Object.entries(content)
    .map(([type, { schema }]) => `${typeOf(schema)} (\`${type}\`)`)
    .join(' or ');
}

function fieldTables(content: Content = {}): string[] {
  return Object.values(content).map(({ schema }) => fieldTable(schema));
}

function fieldTable(schema: Schema): string {
  return table(['field', 'type', 'meaning'], fieldRows(schema, ''));
}

/** Returns a row for each field, and for the fields of nested objects that have no name of their own. */
function fieldRows(schema: Schema, prefix: string): string[][] {
  if (schema.anyOf !== undefined) return schema.anyOf.flatMap((one) => fieldRows(one, prefix));
  if (schema.items !== undefined) return fieldRows(schema.items, `${prefix}[]`);
  return Object.entries(schema.properties ?? {}).flatMap(([name, field]) => {
    const path = prefix === '' ? name : `${prefix}.${name}`;
    const row = [
      nameOf(path, schema.required?.includes(name) === true),
      typeOf(field),
      field.description ?? '',
    ];
    return [row, ...fieldRows(field, path)];
  });
}

function nameOf(name: string, isRequired: boolean): string {
  return isRequired ? `\`${name}\`` : `\`${name}\` (optional)`;
}

function typeOf(schema: Schema): string {
  const name = schema.$ref?.split('/').at(-1);
  if (name !== undefined) return `[${name}](#${name.toLowerCase()})`;
  if (schema.anyOf !== undefined) return schema.anyOf.map(typeOf).join(' or ');
  if (schema.enum !== undefined) return schema.enum.map((value) => `\`${value}\``).join(', ');
  if (schema.items !== undefined) return `list of ${typeOf(schema.items)}`;
  if (schema.additionalProperties !== undefined) return `map of ${typeOf(schema.additionalProperties)}`;
  return `${schema.format ?? schema.type ?? 'any value'}${rangeOf(schema)}`;
}

function rangeOf({ minimum, maximum }: Schema): string {
  return (
    (minimum === undefined ? '' : ` from ${minimum}`) + (maximum === undefined ? '' : ` up to ${maximum}`)
  );
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  if (rows.length === 0) return '';
  return [head, head.map(() => '---'), ...rows]
    .map((cells) => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`)
    .join('\n');
}
