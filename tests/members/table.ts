import type { Member, OperationSchema } from './schemas.ts';

/**
 * The members that aren't handled. An input is named by its path, such as `PutObjectRetention.Retention.Mode`. An output
 * is named by its operation or, if it is nested, by its structure: `Owner.ID`. In a pattern, `*` is any text and `(a|b)` a
 * choice. A verdict covers all that its member contains.
 */
export interface Table {
  /** Inputs that get an error, each with a value that asks for the feature. Default outcome: `501 NotImplemented`. */
  readonly refused: Readonly<Record<string, readonly [value: unknown, outcome?: string]>>;
  /** Inputs that are ignored, each with the reason why that is harmless. */
  readonly ignored: Readonly<Record<string, string>>;
  /** Outputs that are left out, each with the reason why that is harmless. */
  readonly absent: Readonly<Record<string, string>>;
  /** Handled inputs, each with a value that must make every operation fail that has it. */
  readonly guards: Table['refused'];
}

export interface SortedMember extends Member {
  readonly path: string;
  readonly direction: 'input' | 'output';
  readonly verdict: 'handled' | 'refused' | 'harmless';
}

export function matches(pattern: string, path: string): boolean {
  return new RegExp(`^${pattern.replaceAll('.', '\\.').replaceAll('*', '.*')}$`).test(path);
}

export function rowOf<T>(rows: Readonly<Record<string, T>>, path: string): T | undefined {
  return Object.entries(rows).find(([pattern]) => matches(pattern, path))?.[1];
}

/** Returns all members of an operation with their verdicts. */
export function sortMembers(table: Table, operation: string, schema: OperationSchema): SortedMember[] {
  const verdictOf = (direction: SortedMember['direction'], path: string): SortedMember['verdict'] => {
    if (direction === 'input' && rowOf(table.refused, path) !== undefined) return 'refused';
    return rowOf(direction === 'input' ? table.ignored : table.absent, path) === undefined
      ? 'handled'
      : 'harmless';
  };
  const sort = (
    direction: SortedMember['direction'],
    parent: string,
    members: readonly Member[],
  ): SortedMember[] =>
    members.flatMap((member) => {
      const path = `${parent}.${member.name}`;
      const sorted = { ...member, path, direction, verdict: verdictOf(direction, path) };
      const { shape } = member;
      if (sorted.verdict !== 'handled' || shape === undefined) return [sorted];
      return [sorted, ...sort(direction, direction === 'input' ? path : shape.name, shape.members)];
    });
  return [...sort('input', operation, schema.input), ...sort('output', operation, schema.output)];
}

/** Returns one line for each structure, with the verdicts of its members. */
export function listingOf(members: readonly SortedMember[]): string[] {
  const marks = { handled: '', refused: '!', harmless: '~' };
  const parents = Map.groupBy(
    members,
    ({ path, direction }) => `${path.slice(0, path.lastIndexOf('.'))} ${direction}`,
  );
  return Array.from(parents, ([parent, all]) => {
    const names = new Set(all.map(({ name, verdict }) => marks[verdict] + name));
    return `${parent}: ${[...names].join(' ')}`;
  });
}
