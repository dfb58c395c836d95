/** Decides which meaning a stored text has, and compiles it. MinIO's meaning is the translation of policy.ts. */
import type { Dialect } from '../../../base/dialect/dialect.ts';
import { PolicyError } from '../../errors.ts';
import { compileConditions } from '../conditions.ts';
import { parsePolicy, policyJson, type Policy, type PolicyRules, type Statement } from '../document.ts';
import { matchesWildcard } from '../grants.ts';
import { compilePattern } from '../pattern.ts';
import { errorAt, statementSpans } from '../places.ts';
import { isWriteAccess } from '../prefix_policy.ts';
import { compilePrincipals, everybody, type PrincipalSet } from '../principal.ts';
import { minioMistake, principalPatterns, withoutPrincipals } from './acceptance.ts';
import { isOnlyTheirs, isTranslated, theirSpelling } from './actions.ts';
import { originalOf, ownTextId, sessionId } from './documents.ts';
import { statementsInForce } from './policy.ts';
import { readStatements, type Source } from './source.ts';
import type { Statement as Translated } from './statement.ts';

/**
 * Compiles an identity, session or bucket policy. One that only MinIO's rules accept has MinIO's meaning in both dialects,
 * so it stays readable after a change.
 * @throws PolicyError
 */
export function policyInForce(
  text: string,
  { rules, dialect }: { readonly rules: PolicyRules | 'identity'; readonly dialect: Dialect | undefined },
): Policy {
  const json = policyJson(text);
  const bucket = rules === 'identity' ? undefined : rules.bucket;
  const id = bucket === undefined ? json['Id'] : undefined;
  if (id === ownTextId) return policyOf(asMinio(json, { text }));
  let ofAws: Policy;
  try {
    ofAws = parsePolicy(text, rules);
  } catch (error) {
    if (!(error instanceof PolicyError) || minioMistake(json, bucket) !== undefined) throw error;
    return policyOf(asMinio(json, { text, bucket }));
  }
  const isMinio = dialect?.policyMeaning === true || id === sessionId;
  const original = id === undefined ? undefined : originalOf(json);
  if (original !== undefined) {
    const theirs = asMinio(original, {});
    if (isMinio) return policyOf(theirs, ofAws);
    // The stored translation lacks these actions, so that earlier releases can read it.
    const more = theirs.filter(({ namedActions }) => namedActions.some(isOnlyTheirs));
    return policyOf([...ofAws.statements, ...more.map((one) => narrowed(one, isOnlyTheirs))], ofAws);
  }
  if (!isMinio) return ofAws;
  return policyOf(
    [...asMinio(json, { text, bucket, ofAws }), ...ofAws.statements.map((one) => beyondMinio(one, bucket))],
    ofAws,
  );
}

function policyOf(statements: readonly Statement[], asAws: Policy | null = null): Policy {
  return { statements, asAws, variables: true, byAction: new Map() };
}

function narrowed(statement: Statement, keeps: (action: string) => boolean): Statement {
  return { ...statement, coversAction: (action) => keeps(action) && statement.coversAction(action) };
}

/** Keeps AWS's meaning for the actions that MinIO lacks. An Allow must name those of S3, so `s3:*` gains nothing. */
function beyondMinio(statement: Statement, bucket: string | undefined): Statement {
  const named = new Set(statement.namedActions.map((action) => action.toLowerCase()));
  const isBroad = statement.effect === 'Deny' || (named.has('*') && bucket === undefined);
  return narrowed(statement, (action) => {
    if (!action.startsWith('s3:')) return true;
    // Bucket policies of MinIO often name these, without effect.
    if (bucket !== undefined && statement.effect === 'Allow' && action.endsWith('acl')) return false;
    return named.has(action) ? theirSpelling(action) === undefined : isBroad && !isTranslated(action);
  });
}

interface Reading {
  /** The text that the JSON was read from, for the lines of its statements. */
  readonly text?: string;
  readonly bucket?: string | undefined;
  /** The same text with AWS's meaning, if it has one. */
  readonly ofAws?: Policy;
}

function asMinio(json: unknown, { text = '', bucket, ofAws }: Reading): Statement[] {
  const sources = readStatements(withoutPrincipals(json));
  if (typeof sources === 'string') throw new PolicyError(sources);
  const written = [(json as { Statement: unknown }).Statement].flat() as { Principal?: unknown }[];
  const spans = statementSpans(text);
  const options = {
    isOfBucket: bucket !== undefined,
    withAdmin: bucket === undefined && ofAws === undefined,
    keepsAwsKeys: ofAws !== undefined,
    keepsAwsVariables: ofAws?.variables === true,
  };
  return sources.flatMap((source, at) => {
    const place = { number: at + 1, sid: source.Sid || undefined, span: spans[at] };
    const { principals, notPrincipals } = ofAws?.statements[at] ?? {
      principals: bucket === undefined ? everybody : principalsOf(written[at]?.Principal),
      notPrincipals: false,
    };
    // s3d has written that statement, and promised that it deletes no versions.
    const withheld =
      ofAws !== undefined && isWriteAccess(source.Action) ? 's3:DeleteObjectVersion' : undefined;
    try {
      return statementsInForce(ofAws === undefined ? source : inTheirSpelling(source), {
        ...options,
        withheld,
      }).map((one) => compiled(one, { place, principals, notPrincipals }));
    } catch (error) {
      throw error instanceof PolicyError ? errorAt(place, error.message) : error;
    }
  });
}

/** AWS ignores the case of actions, and MinIO doesn't. */
function inTheirSpelling(source: Source): Source {
  const respelt = (pattern: string): string[] =>
    pattern === '*' ? [pattern] : (theirSpelling(pattern) ?? [pattern]);
  return { ...source, Action: source.Action.flatMap(respelt), NotAction: source.NotAction.flatMap(respelt) };
}

const nobody: PrincipalSet = { everyone: false, written: [], match: () => 'none' };

/** MinIO compares the patterns with the empty name of an anonymous caller. */
function principalsOf(principal: unknown): PrincipalSet {
  if (principalPatterns(principal).some((pattern) => /^\**(?:\?|$)/.test(pattern))) return everybody;
  try {
    return compilePrincipals(principal, { isTrust: false });
  } catch (error) {
    if (error instanceof PolicyError) return nobody;
    throw error;
  }
}

function compiled(
  { Effect, Action, Resource, NotResource, Condition }: Translated,
  common: Pick<Statement, 'place' | 'principals' | 'notPrincipals'>,
): Statement {
  const resourcePatterns = Resource ?? NotResource ?? [];
  return {
    ...common,
    effect: Effect,
    coversAction: (action) => Action.some((pattern) => matchesWildcard(pattern.toLowerCase(), action)),
    namedActions: Action,
    resources: resourcePatterns.map((pattern) =>
      compilePattern(pattern, { wildcards: true, variables: true }),
    ),
    resourcePatterns,
    notResources: Resource === undefined,
    conditions: compileConditions(Condition, { knownKey: () => true, variables: true }),
    idleActions: [],
  };
}
