/** Statements of a bucket policy that let anybody do one simple thing below a prefix. All other statements stay as they are. */

const version = '2012-10-17';
const actions = {
  read: ['s3:GetObject'],
  list: ['s3:ListBucket'],
  write: ['s3:PutObject'],
  both: ['s3:GetObject', 's3:PutObject'],
  delete: ['s3:DeleteObject'],
} as const;

export type Access = keyof typeof actions;

export interface PublicRule {
  readonly access: Access;
  readonly prefix: string;
  /** The statement that the rule was read from. */
  readonly source?: Statement;
}

type Statement = Readonly<Record<string, unknown>>;

export interface Policy {
  readonly head: Readonly<Record<string, unknown>>;
  readonly statements: readonly Statement[];
}

function isObject(value: unknown): value is Statement {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/**
 * Parses a policy to which statements can be added. The empty text is a policy without statements.
 * @throws Error if writing it again could change its meaning
 */
export function parsePolicy(text: string): Policy {
  const document: unknown = JSON.parse(text.trim() === '' ? '{}' : text, (_, value: unknown) => {
    if (typeof value === 'number' && !Number.isSafeInteger(value))
      throw new Error('It has a number that would be rounded.');
    return value;
  });
  if (!isObject(document)) throw new Error('A policy is a JSON object.');
  const { Statement: listed = [], ...head } = document;
  const statements = [listed].flat();
  if (!statements.every(isObject)) throw new Error('Each statement is a JSON object.');
  // Prefixes are escaped as in the newer version, in which `${` begins a variable.
  if (head['Version'] !== version && JSON.stringify(statements).includes('${'))
    throw new Error(`Its Version is not ${version}.`);
  return { head: { ...head, Version: version }, statements };
}

export function formatPolicy({ head, statements }: Policy): string {
  return statements.length === 0 ? '' : JSON.stringify({ ...head, Statement: statements }, null, 2);
}

/** Returns the pattern for all keys that begin with exactly this text. */
export function patternOf(prefix: string): string {
  return `${prefix.replace(/[*?$]/g, (character) => `\${${character}}`)}*`;
}

function statementOf(bucket: string, { access, prefix, source }: PublicRule): Statement {
  const arn = `arn:aws:s3:::${bucket}`;
  const scope =
    access === 'list'
      ? {
          Resource: arn,
          ...(prefix !== '' && { Condition: { StringLike: { 's3:prefix': patternOf(prefix) } } }),
        }
      : { Resource: `${arn}/${patternOf(prefix)}` };
  return { Sid: source?.['Sid'], Effect: 'Allow', Principal: '*', Action: actions[access], ...scope };
}

/** Returns a text that is the same for the spellings of one statement. */
function canonical(statement: Statement): string {
  const text = JSON.stringify(statement, (_, value: unknown) => {
    if (Array.isArray(value)) return value.length === 1 ? (value[0] as unknown) : value.toSorted();
    return isObject(value)
      ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
      : value;
  });
  return text.replace('"Principal":{"AWS":"*"}', '"Principal":"*"');
}

/** Returns the rule that is written as exactly this statement, if there is one. */
function ruleOf(bucket: string, source: Statement): PublicRule | undefined {
  const condition = source['Condition'] as { StringLike?: Statement | null } | null | undefined;
  const [listed] = [condition?.StringLike?.['s3:prefix']].flat();
  const [resource] = [source['Resource']].flat();
  const pattern =
    typeof listed === 'string'
      ? listed
      : typeof resource === 'string'
        ? resource.slice(`arn:aws:s3:::${bucket}/`.length)
        : '';
  const prefix = pattern.slice(0, -1).replace(/\$\{([*?$])\}/g, '$1');
  return (Object.keys(actions) as Access[])
    .map((access) => ({ access, prefix, source }))
    .find((rule) => canonical(statementOf(bucket, rule)) === canonical(source));
}

export function rulesOf(bucket: string, { statements }: Policy): PublicRule[] {
  return statements.flatMap((statement) => ruleOf(bucket, statement) ?? []);
}

export function canDestroy({ access }: PublicRule): boolean {
  return access !== 'read' && access !== 'list';
}

/** Returns the new rules that open the whole bucket, or let strangers destroy data. */
export function addedRisks(
  bucket: string,
  texts: Readonly<Record<'before' | 'after', string>>,
): PublicRule[] {
  const rulesIn = (text: string): PublicRule[] => {
    try {
      return rulesOf(bucket, parsePolicy(text));
    } catch {
      // Such a policy is edited as text, and the gateway names its mistakes.
      return [];
    }
  };
  const known = rulesIn(texts.before);
  return rulesIn(texts.after)
    .filter((rule) => rule.prefix === '' || canDestroy(rule))
    .filter((rule) => !known.some(({ access, prefix }) => access === rule.access && prefix === rule.prefix));
}

/** Replaces the simple rules of a policy. They follow its other statements, whose order doesn't matter. */
export function withRules(bucket: string, policy: Policy, rules: readonly PublicRule[]): Policy {
  const others = policy.statements.filter((statement) => ruleOf(bucket, statement) === undefined);
  return { ...policy, statements: [...others, ...rules.map((rule) => statementOf(bucket, rule))] };
}
