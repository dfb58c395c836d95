import type { OpenApiDocument, Schema } from '../../admin/http/model.ts';
import {
  methodsOf,
  notice,
  propertiesOf,
  referencedName,
  transportArguments,
  valuesOf,
  type Input,
  type Method,
} from './methods.ts';

const results = { text: 'str', download: 'Download', headers: 'ObjectInfo', nothing: 'None' };
const scalars = { string: 'str', integer: 'int', number: 'float', boolean: 'bool', null: 'None' };
const maxLineLength = 100;

/** Returns the source of the types. They use the call form of TypedDict, because fields can be keywords such as `from`. */
export function pythonModels(document: OpenApiDocument): string {
  const types = Object.entries(document.components.schemas).flatMap(([name, schema]) => {
    const fields = propertiesOf(schema).flatMap((field) => {
      const { description } = field.schema;
      // A type that names another one is quoted, because that one may be defined further down.
      const plain = typeOf(field.schema, '');
      const type = JSON.stringify(field.schema).includes('"$ref"') ? JSON.stringify(plain) : plain;
      return [
        ...(description === undefined ? [] : [`# ${description}`]),
        `"${field.name}": ${field.required ? type : `NotRequired[${type}]`},`,
      ];
    });
    return [`${name} = TypedDict("${name}", {`, ...indented(fields), '})', ''];
  });
  return [`# ${notice}`, 'from typing import Any, Literal, NotRequired, TypedDict', '', ...types].join('\n');
}

/** Returns the source of the client class. */
export function pythonClient(document: OpenApiDocument): string {
  return `# ${notice}
from typing import Any, Literal

from . import models
from .bodies import Download, ObjectInfo, Upload
from .transport import Transport


class Client(Transport):
    """Client of an admin listener. Its methods raise ApiError or TransportError, and never retry."""

${indented(methodsOf(document).flatMap(methodLines)).join('\n')}`;
}

function methodLines(method: Method): string[] {
  const { inputs, reader } = method;
  const name = method.name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
  const needed = inputs.filter(({ required }) => required).map(parameter);
  const optional = inputs.filter(({ required }) => !required).map((one) => `${parameter(one)} | None = None`);
  const parameters = ['self', ...needed, ...(optional.length === 0 ? [] : ['*', ...optional])];
  const result = reader === 'json' ? typeOf(method.result) : results[reader];
  const parts = transportArguments(method).map(([place, value]) =>
    Array.isArray(value)
      ? wrapped(
          [`${place}={`, '}'],
          value.map((one) => `"${one.wireName}": ${one.name}`),
        )
      : `${place}=${value.name}`,
  );
  const call = wrapped([`return self._${reader}(`, ')'], [`"${method.verb}"`, `"${method.path}"`, ...parts]);
  return [
    wrapped([`def ${name}(`, `) -> ${result}:`], parameters),
    ...indented([docstring(method), call]),
    '',
  ];
}

function parameter({ name, schema }: Input): string {
  return `${name}: ${typeOf(schema)}`;
}

function docstring({ summary, inputs }: Method): string {
  const notes = inputs.flatMap(({ name, schema: { description } }) =>
    description === undefined ? [] : [`:param ${name}: ${description}\n`],
  );
  return `"""${summary}${notes.length === 0 ? '' : `\n\n${notes.join('')}`}"""`;
}

/** Puts items between brackets: on one line if they fit, otherwise each on its own. */
function wrapped([open, close]: readonly [string, string], items: readonly string[]): string {
  const line = `${open}${items.join(', ')}${close}`;
  return line.length <= maxLineLength
    ? line
    : [open, ...indented(items.map((item) => `${item},`)), close].join('\n');
}

function indented(blocks: readonly string[]): string[] {
  return blocks.flatMap((block) => block.split('\n')).map((line) => (line === '' ? '' : `    ${line}`));
}

function typeOf(schema: Schema, module = 'models.'): string {
  if (schema.$ref !== undefined) return module + referencedName(schema.$ref);
  if (schema.anyOf !== undefined) return schema.anyOf.map((one) => typeOf(one, module)).join(' | ');
  if (schema.enum !== undefined) return `Literal[${schema.enum.map((value) => `"${value}"`).join(', ')}]`;
  if (schema.format === 'binary') return 'Upload';
  if (schema.type === 'array') return `list[${typeOf(schema.items ?? {}, module)}]`;
  if (schema.type === 'object') return `dict[str, ${typeOf(valuesOf(schema), module)}]`;
  return schema.type === undefined ? 'Any' : scalars[schema.type];
}
