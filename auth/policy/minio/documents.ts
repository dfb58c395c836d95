/** Policies as MinIO's admin API takes and shows them. The stored document is the translation, with the original in its `Id`. */
import { isDeepStrictEqual } from 'node:util';
import type { Dialect } from '../../../base/dialect/dialect.ts';
import { maxPolicyBytes } from '../document.ts';
import { actionMatcher, theirActions } from './actions.ts';
import { translatePolicy, type TranslateOptions, type Translation } from './policy.ts';

const mark = 'from MinIO: ';
/** `Id` of a document that is MinIO's original itself, because its translation would be too long. */
export const ownTextId = 'policy of MinIO';
/** `Id` of a session policy of the dialect `minio`. Nobody can list sessions, so it keeps its meaning after a change. */
export const sessionId = "with MinIO's meaning";
/** A document needs a statement. This one is for a policy that has no effect here. */
const noEffect = JSON.stringify({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Allow', Action: 'kms:*', Resource: '*' }],
});

const everywhere = ['arn:aws:s3:::*'];
function allowing(...statements: object[]): object {
  return { Version: '2012-10-17', Statement: statements.map((one) => ({ Effect: 'Allow', ...one })) };
}

/** The policies that MinIO has from its start. */
export const builtInPolicies: ReadonlyMap<string, object> = new Map(
  Object.entries({
    readonly: allowing({ Action: ['s3:GetBucketLocation', 's3:GetObject'], Resource: everywhere }),
    writeonly: allowing({ Action: ['s3:PutObject'], Resource: everywhere }),
    readwrite: allowing({ Action: ['s3:*'], Resource: everywhere }),
    diagnostics: allowing({
      Action: 'BandwidthMonitor ConsoleLog OBDInfo Profiling Prometheus ServerInfo ServerTrace TopLocksInfo'
        .split(' ')
        .map((name) => `admin:${name}`),
      Resource: everywhere,
    }),
    consoleAdmin: allowing(
      { Action: ['admin:*'] },
      { Action: ['kms:*'] },
      { Action: ['s3:*'], Resource: everywhere },
    ),
  }),
);

type KeepOptions = Partial<TranslateOptions> & Pick<TranslateOptions, 'problemOf'>;

/** Translates a policy with its `admin:` actions. If the document would get too long, the dialect says which half is kept. */
export function keepPolicy(
  json: unknown,
  { dialect, ...options }: KeepOptions & { readonly dialect?: Dialect | undefined },
): Translation & { readonly document: string } {
  const original = sorted(json);
  const both = translated(original, { ...options, keepsOriginal: true });
  const whole = withId(JSON.parse(both.document), mark + JSON.stringify(original));
  const isInForce = dialect?.policyMeaning === true;
  // The original decides then, so these gaps of the stored translation don't matter.
  const notes = isInForce ? both.notes.filter((note) => !isGapOfTranslation(note)) : both.notes;
  if (both.failure === undefined && Buffer.byteLength(whole) <= maxPolicyBytes)
    return { ...both, notes, document: whole };
  const own = withId(original, ownTextId);
  if (!isInForce || options.problemOf(own) !== undefined) return translated(original, options);
  return { ...translated(original, { ...options, problemOf: () => undefined }), document: own };
}

/** Returns whether a note is true only of the stored translation, and not of the original in force. */
export function isGapOfTranslation(note: string): boolean {
  return / on aws:(?:principaltype|groups)$|the ACLs of objects|can't list versions, because/.test(note);
}

function translated(original: unknown, options: KeepOptions): ReturnType<typeof keepPolicy> {
  const translation = translatePolicy(original, { hasOwnUsers: true, ...options, withAdmin: true });
  return { ...translation, document: translation.document ?? noEffect };
}

export function withId(json: unknown, Id: string): string {
  return JSON.stringify({ ...(json as object), Id });
}

/** The options with which an import may have translated. */
const variants = [true, false].flatMap((hasOwnUsers) =>
  [undefined, 's3:ListBucketVersions'].map((withheld) => ({ hasOwnUsers, withheld })),
);

/** Returns the original of a stored translation. Undefined if it has none, or was edited since. */
export function originalOf({ Id, ...stored }: Readonly<Record<string, unknown>>): unknown {
  if (typeof Id !== 'string' || !Id.startsWith(mark)) return undefined;
  let original: unknown;
  try {
    original = JSON.parse(Id.slice(mark.length));
  } catch {
    return undefined;
  }
  const isUnedited = variants.some((variant) => {
    const again = translated(original, { ...variant, keepsOriginal: true, problemOf: () => undefined });
    return again.failure === undefined && isDeepStrictEqual(JSON.parse(again.document), stored);
  });
  return isUnedited ? original : undefined;
}

/** Returns the original of a stored document, or else the document itself. */
export function shownPolicy(document: string): unknown {
  const stored = JSON.parse(document) as Record<string, unknown>;
  return stored['Id'] === ownTextId ? { ...stored, Id: undefined } : (originalOf(stored) ?? stored);
}

/** Returns an action of a policy that MinIO doesn't have, and that the translation would drop. */
export function unknownAction(json: unknown): string | undefined {
  const { Statement } = (json ?? {}) as { Statement?: unknown };
  const actions = [Statement].flat().flatMap((statement) => {
    const { Action, NotAction } = (statement ?? {}) as { Action?: unknown; NotAction?: unknown };
    return [Action, NotAction].flat().filter((action) => typeof action === 'string');
  });
  return actions.find((action) => {
    const isOfS3 = theirActions.some(actionMatcher([action]));
    return !isOfS3 && !/^(?:admin|kms|sts):/.test(action);
  });
}

/** MinIO gives lists of texts in a random order, and the same policy must become the same document. */
function sorted(json: unknown, depth = 0): unknown {
  // Nothing that is nested deeper is a policy.
  if (typeof json !== 'object' || json === null || depth > 8) return json;
  if (!Array.isArray(json))
    return Object.fromEntries(Object.entries(json).map(([name, value]) => [name, sorted(value, depth + 1)]));
  return json.every((item) => typeof item === 'string')
    ? json.toSorted()
    : json.map((item) => sorted(item, depth + 1));
}
