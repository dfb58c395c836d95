/** Policies as MinIO's admin API takes and shows them. The stored document is the translation, with the original in its `Id`. */
import { isDeepStrictEqual } from 'node:util';
import { maxPolicyBytes } from '../../auth/policy/document.ts';
import { actionMatcher, ourActions } from './actions.ts';
import { translatePolicy, type TranslateOptions, type Translation } from './policy.ts';

const mark = 'from MinIO: ';
/** A document needs a statement. This one is for a policy that has no effect here. */
const noEffect = JSON.stringify({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Allow', Action: 'kms:*', Resource: '*' }],
});
/** MinIO's actions of S3 that s3d never checks. */
const idleActions = [
  'ForceDeleteBucket HeadBucket ListenBucketNotification ListenNotification PutObjectFanOut',
  'ResetBucketReplicationState GetObjectVersionForReplication',
  'GetObjectVersionTagging PutObjectVersionTagging DeleteObjectVersionTagging',
].flatMap((names) => names.split(' ').map((name) => `s3:${name}`));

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

/** Translates a policy with its `admin:` actions. The original is left out if the document would get too long. */
export function keepPolicy(
  json: unknown,
  options: Partial<TranslateOptions> & Pick<TranslateOptions, 'problemOf'>,
): Translation & { readonly document: string } {
  const original = sorted(json);
  const translation = translatePolicy(original, { hasOwnUsers: true, ...options, withAdmin: true });
  const { document = noEffect } = translation;
  const whole = JSON.stringify({ ...(JSON.parse(document) as object), Id: mark + JSON.stringify(original) });
  const isKept = translation.failure === undefined && Buffer.byteLength(whole) <= maxPolicyBytes;
  return { ...translation, document: isKept ? whole : document };
}

/** Returns the original of a stored document. If it has none, or was edited since, it returns the document itself. */
export function shownPolicy(document: string): unknown {
  const stored = JSON.parse(document) as { Id?: string };
  if (stored.Id?.startsWith(mark) !== true) return stored;
  let original: unknown;
  try {
    original = JSON.parse(stored.Id.slice(mark.length));
  } catch {
    return stored;
  }
  const again: unknown = JSON.parse(keepPolicy(original, { problemOf: () => undefined }).document);
  return isDeepStrictEqual(again, stored) ? original : stored;
}

/** Returns an action of a policy that MinIO doesn't have, and that the translation would drop. */
export function unknownAction(json: unknown): string | undefined {
  const { Statement } = (json ?? {}) as { Statement?: unknown };
  const actions = [Statement].flat().flatMap((statement) => {
    const { Action, NotAction } = (statement ?? {}) as { Action?: unknown; NotAction?: unknown };
    return [Action, NotAction].flat().filter((action) => typeof action === 'string');
  });
  return actions.find((action) => {
    const covers = actionMatcher([action]);
    const isOfS3 = ourActions(covers, true).actions.length > 0 || idleActions.some(covers);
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
