/** Reads a declaration from its file. This runs where the file is: a gateway never reads files for a remote caller. */
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { parse, TomlError } from 'smol-toml';
import { isGarbled, decodeText, TextEncodingError } from '../../base/files/text_file.ts';
import { whereJsonFails } from '../../base/text/json_mistake.ts';
import { pastedInLine } from '../../base/text/pasted_characters.ts';
import { repeatedName } from '../../base/text/repeated_name.ts';
import {
  below,
  DeclarationError,
  isTable,
  refuse,
  type Table,
} from '../../base/text/declaration_problems.ts';
import { parseKeepingText } from './written_text.ts';

const maxFileBytes = 4 * 1024 * 1024;

type Environment = Readonly<Record<string, string | undefined>>;

/** Places that may have `{ file = "PATH" }` instead of a document. A star stands for every key or item. */
const documentPlaces = [
  'buckets.*.*',
  'policies.*.document',
  'roles.*.trust_policy',
  'users.*.keys.*.policy',
  ...['users', 'groups', 'roles'].flatMap((kind) => [`${kind}.*.policy`, `${kind}.*.inline_policies.*`]),
];

/**
 * Returns the content of a TOML or JSON file, with the files and variables that it names in their places.
 * @throws DeclarationError, which quotes no value
 */
export async function readDeclaration(file: string, env: Environment): Promise<Table> {
  const text = await readText(file, '');
  const content = parseKeepingText(text, /^\s*\{/.test(text) ? (json) => parseJson(json, '') : parseToml);
  if (Object.keys(content).length === 0) refuse('', 'the file declares nothing');
  const folder = dirname(file);
  // All places are found first, so that an included file can't name further ones.
  const documents = documentPlaces.flatMap((pattern) => [...find(content, pattern.split('.'), '')]);
  const keys = [...find(content, ['users', '*', 'keys', '*'], '')];
  for (const { holder, key, place } of documents) {
    const value = holder[key];
    if (!isTable(value) || Object.keys(value).join() !== 'file' || typeof value['file'] !== 'string')
      continue;
    const path = resolve(folder, value['file']);
    const where = `${place}: ${path}`;
    holder[key] = parseKeepingText(await readText(path, where), (json) => parseJson(json, where));
  }
  for (const { holder, key, place } of keys) {
    const table = holder[key];
    if (!isTable(table)) continue;
    for (const field of ['access_key_id', 'secret_access_key'])
      await fill(table, field, { place, folder, env });
  }
  return content;
}

function* find(
  value: unknown,
  [step, ...rest]: readonly string[],
  parent: string,
): Generator<{ readonly holder: Table; readonly key: string; readonly place: string }> {
  if (typeof value !== 'object' || value === null) return;
  const holder = value as Table;
  for (const key of Object.keys(holder).filter((name) => step === '*' || name === step)) {
    const place = below(parent, Array.isArray(value) ? Number(key) : key);
    if (rest.length === 0) yield { holder, key, place };
    else yield* find(holder[key], rest, place);
  }
}

/** Replaces `FIELD_env` or `FIELD_file` by `FIELD`. */
async function fill(
  table: Table,
  field: string,
  from: { readonly place: string; readonly folder: string; readonly env: Environment },
): Promise<void> {
  const ways = [field, `${field}_env`, `${field}_file`].filter((way) => way in table);
  if (ways.length > 1) refuse(from.place, `expected only one of ${ways.join(', ')}`);
  const [way = field] = ways;
  if (way === field) return;
  const place = below(from.place, way);
  const source = table[way];
  if (typeof source !== 'string') refuse(place, 'expected text in quotes');
  Reflect.deleteProperty(table, way);
  // The source isn't quoted in errors, because people write the secret itself there by mistake.
  if (way.endsWith('_env')) {
    table[field] = from.env[source]?.trim() ?? '';
    if (table[field] === '') refuse(place, 'this environment variable is not set, or is empty');
    if (isGarbled(from.env[source] ?? '')) refuse(place, 'this environment variable is not UTF-8');
    return;
  }
  const path = resolve(from.folder, source);
  table[field] = (await readText(path, place)).trim();
  if (field === 'secret_access_key' && ((await stat(path)).mode & 0o004) !== 0)
    refuse(place, `everybody may read ${path}; close it with chmod o-r`);
}

async function readText(path: string, place: string): Promise<string> {
  const bytes = await buffer(createReadStream(path, { end: maxFileBytes })).catch((cause: unknown) => {
    const message = `the file can't be read (${(cause as NodeJS.ErrnoException).code ?? 'no code'})`;
    throw new DeclarationError([{ place, message }], { cause });
  });
  if (bytes.length > maxFileBytes) refuse(place, 'the file is larger than 4 MiB');
  try {
    return decodeText(bytes, path);
  } catch (error) {
    if (error instanceof TextEncodingError) refuse(place, error.problem);
    throw error;
  }
}

function parseToml(text: string): Table {
  try {
    // By way of JSON, dates become the text that they were written as.
    return JSON.parse(JSON.stringify(parse(text))) as Table;
  } catch (error) {
    if (!(error instanceof TomlError)) throw error;
    // The further lines of the message quote the text, which has secrets.
    const [message = ''] = error.message.split('\n');
    return refuse(`line ${error.line}, column ${error.column}`, message + pastedInLine(text, error.line));
  }
}

function parseJson(text: string, place: string): Table {
  let content: unknown;
  try {
    content = JSON.parse(text);
  } catch {
    refuse(place, `not valid JSON${whereJsonFails(text)}`);
  }
  const repeated = repeatedName(text);
  if (repeated !== undefined) refuse(place, `the field '${repeated}' is there twice in one object`);
  return isTable(content) ? content : refuse(place, 'expected a JSON object');
}
