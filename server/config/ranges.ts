import { isTable } from '../../base/text/declaration_problems.ts';
import { UsageError } from '../errors.ts';

/** Expands ranges such as `node{0...4}` in a parsed config, before it is validated. docs/reference/cli.md has the rules. */

type Table = Readonly<Record<string, unknown>>;

interface ExpandedConfig {
  readonly settings: Table;
  /** Converts the path of a key in `settings` to its path in the file, for messages. */
  readonly pathInFile: (path: readonly PropertyKey[]) => PropertyKey[];
}

/** Maximum number of entries that ranges may give a list. */
const maxEntries = 1024;
const maxIdOrPort = 65_535;

/**
 * Expands the ranges in `host` and `path` of `[[nodes]]` and `[[db]]`, and in `[discovery] seeds`. Values of a wrong type
 * are left for the schema to report.
 * @throws UsageError that names the file, the key and the range
 */
export function expandRanges(file: string, raw: Table): ExpandedConfig {
  const origins = new Map<PropertyKey | undefined, number[]>();
  const expandList = (key: string, list: readonly unknown[], expand: typeof expandText): unknown[] => {
    const positions: number[] = [];
    origins.set(key, positions);
    return list.flatMap((entry, position) => {
      const where = `${file}: ${key}[${position}]`;
      const entries = expand(entry, where);
      if (entries.length > 1) checkCount(positions.length + entries.length, where);
      positions.push(...entries.map(() => position));
      return entries;
    });
  };
  const settings = { ...raw };
  for (const key of ['nodes', 'db']) {
    const list = raw[key];
    if (Array.isArray(list)) settings[key] = expandList(key, list, expandTable);
  }
  const { discovery } = raw;
  if (isTable(discovery) && Array.isArray(discovery['seeds'])) {
    settings['discovery'] = {
      ...discovery,
      seeds: expandList('discovery.seeds', discovery['seeds'], expandText),
    };
  }
  return {
    settings,
    pathInFile: (path) =>
      path.map((part, at) =>
        typeof part === 'number' ? (origins.get(path.slice(0, at).join('.'))?.[part] ?? part) : part,
      ),
  };
}

/** Returns a table for each path on each host. IDs count through all of them; ports start again on each host. */
function expandTable(table: unknown, where: string): unknown[] {
  if (!isTable(table)) return [table];
  const hosts = expandText(table['host'], `${where}.host`);
  const paths = expandText(table['path'], `${where}.path`);
  checkCount(hosts.length * paths.length, where);
  const counted = (key: string, offset: number): Table => {
    const first = table[key];
    if (typeof first !== 'number' || first > maxIdOrPort) return {};
    if (first + offset > maxIdOrPort) {
      throw new UsageError(
        `${where}.${key}: the ranges count from ${first} to more than ${maxIdOrPort}; begin lower`,
      );
    }
    return { [key]: first + offset };
  };
  return hosts.flatMap((host, hostAt) =>
    paths.map((path, pathAt) => ({
      ...table,
      ...(host === undefined ? {} : { host }),
      ...(path === undefined ? {} : { path }),
      ...counted('id', hostAt * paths.length + pathAt),
      ...counted('port', pathAt),
      ...counted('raft_port', pathAt),
    })),
  );
}

/** Returns each combination of the ranges in a text. The last range changes fastest. */
export function expandText(text: unknown, where: string): unknown[] {
  if (typeof text !== 'string') return [text];
  let texts = [''];
  for (const part of text.split(/(\{[^{}/]*\})/)) {
    const isRange = /^\{[^{}/]*\}$/.test(part) && part.includes('..');
    if (!isRange && /\{\d+\.\.\.|\.\.\.\d+\}/.test(part)) {
      throw new UsageError(`${where}: a range in '${text}' lacks a brace; expected one such as {1...4}`);
    }
    const endings = isRange ? numbersOf(part, where) : [part];
    checkCount(texts.length * endings.length, where);
    texts = texts.flatMap((start) => endings.map((ending) => start + ending));
  }
  return texts;
}

function numbersOf(range: string, where: string): string[] {
  const [, first, last] = /^\{(\d{1,9})\.\.\.(\d{1,9})\}$/.exec(range) ?? [];
  if (first === undefined || last === undefined) {
    throw new UsageError(
      `${where}: ${range} is no range; expected two numbers and three dots, such as {1...4}`,
    );
  }
  const count = Number(last) - Number(first) + 1;
  if (count < 1) throw new UsageError(`${where}: ${range} counts down; write the smaller number first`);
  checkCount(count, where);
  const numbers = Array.from({ length: count }, (_, i) =>
    String(Number(first) + i).padStart(first.length, '0'),
  );
  if (numbers.at(-1) !== last) {
    throw new UsageError(
      `${where}: ${range} pads its ends differently; give both the same width, such as {01...12}`,
    );
  }
  return numbers;
}

function checkCount(count: number, where: string): void {
  if (count > maxEntries) {
    throw new UsageError(`${where}: the ranges give ${count} entries; at most ${maxEntries} are allowed`);
  }
}
