import type { Hono } from 'hono';
import { knownActions, knownObjectActions, listingActions } from '../../auth/actions.ts';
import { PolicyError } from '../../auth/errors.ts';
import { describeAnswer, principalArn, type Explanation } from '../../auth/policy/access.ts';
import { s3Arn, splitS3Arn } from '../../auth/policy/own_rights.ts';
import { actionMistake, isIdentityKey } from '../../auth/policy/vocabulary.ts';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import { given } from '../../base/given.ts';
import type { DirectoryView } from '../../iam/store/directory.ts';
import { requireGrants } from '../http/key_rights.ts';
import type { AnswerOf } from '../http/route.ts';
import { Router } from '../http/router.ts';
import { invalidParameter } from '../http/validation.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { accessExplainer } from '../../s3/access/explain.ts';
import { access as api } from './api.ts';
import { findCaller } from './callers.ts';
import { withDraft } from './draft.ts';
import { checkMovedPolicy } from './moved_policies.ts';
import type { Survey } from './policy_survey.ts';

const bucketsAtOnce = 8;

export function accessRoutes({
  access,
  directory,
  backend,
  region,
  policySurvey,
  dialect,
}: AdminOptions): Hono<AdminEnv> {
  const router = new Router(api);
  router.serve('POST /access/check', async ({ body: { mend, marker } }, c) => {
    if (mend) requireGrants(c, ['s3:PutBucketPolicy']);
    const page = await backend.listBuckets({
      owner: c.var.owner,
      ofAllOwners: true,
      maxBuckets: 100,
      ...given({ startAfter: marker }),
    });
    const checked = await mapConcurrently(page.buckets, bucketsAtOnce, async ({ name: bucket }) => ({
      bucket,
      statements: await checkMovedPolicy(backend, { bucket, mend }),
    }));
    const buckets = checked.filter(({ statements }) => statements.length > 0);
    c.set('subject', { mend, buckets: buckets.map(({ bucket }) => bucket) });
    const survey = marker === undefined ? await policySurvey?.run() : undefined;
    return { buckets, next_marker: page.next ?? null, ...(survey && describeSurvey(survey)) };
  });
  if (access === undefined || directory === undefined) return router;
  const { configured, clock } = access;
  const explain = accessExplainer({ backend, region, clock, dialect });

  router.serve('POST /access/explain', async ({ body }, c) => {
    const action = body.action.toLowerCase();
    const mistake = actionMistake(body.action, { isGranting: false });
    if (mistake !== undefined) throw invalidParameter('action', mistake);
    const { resource, prefix } = resourceOf(body.resource, action);
    const values = contextOf(body.context ?? {});
    if (prefix !== undefined && !values.has('s3:prefix')) values.set('s3:prefix', [prefix]);

    const query = { caller: body.caller, accountId: body.account_id, ownAccountId: c.var.owner.id };
    const [credential, trustPolicy] = await directory.read((view) =>
      Promise.all([
        findCaller(view, { ...query, configured, nowMs: clock() }),
        trustPolicyOf(view, { action, resource }),
      ]),
    );
    const resourceAccount = /^arn:aws:(?:iam|sts)::([^:]+):/.exec(resource)?.[1];
    const explanation = await explain({
      ...withDraft(credential, body.draft, c.var.dialect),
      ...{ action, resource, trustPolicy, withUnmetConditions: true },
      resourceAccount:
        resourceAccount === undefined || resourceAccount === 'aws' ? credential.accountId : resourceAccount,
      values: (key) => values.get(key),
    }).catch((error: unknown) => {
      throw error instanceof PolicyError ? invalidParameter('draft', error.message) : error;
    });
    const lacksBucket =
      knownActions.has(action) && action !== 's3:createbucket' && explanation.bucketAccount === undefined;
    return {
      ...describe(explanation),
      principal: principalArn(credential),
      resource,
      notes: [
        ...(explanation.unmetConditions ?? []),
        ...(lacksBucket
          ? ["the bucket doesn't exist; this is the decision for a new one in the caller's account"]
          : []),
      ],
    };
  });
  return router;
}

type IdleFields = Pick<AnswerOf<(typeof api)['POST /access/check']>, 'idle_policies' | 'unlisted_policies'>;

function describeSurvey({ open, harmless }: Survey): IdleFields {
  const listed = [...open.listed, ...harmless.listed].map(({ source, parts }) => ({
    policy: source,
    opens_access: parts.some(({ opensAccess }) => opensAccess),
    warnings: parts.map(({ message }) => message),
  }));
  return { idle_policies: listed, unlisted_policies: open.count + harmless.count - listed.length };
}

const listings: ReadonlySet<string> = new Set([...listingActions].map((action) => action.toLowerCase()));

/** Returns the ARN that a real request has, and the prefix of a listing. */
function resourceOf(text: string, action: string): { readonly resource: string; readonly prefix?: string } {
  if (action === 's3:listallmybuckets') return { resource: s3Arn('*') };
  const isArn = text === '*' || text.startsWith('arn:');
  if (!isArn && !action.startsWith('s3:')) throw invalidParameter('resource', "expected an ARN or '*'");
  const arn = isArn ? text : s3Arn(text.replace(/^s3:\/\//, ''));
  if (!knownActions.has(action)) return { resource: arn };
  const { bucket, key } = splitS3Arn(arn);
  if (listings.has(action) && bucket !== '' && key !== '') return { resource: s3Arn(bucket), prefix: key };
  const isOnObjects = knownObjectActions.has(action);
  if (bucket === '' || isOnObjects === (key === '')) {
    throw invalidParameter(
      'resource',
      `this action needs ${isOnObjects ? 'an object: BUCKET/KEY' : 'a bucket'}`,
    );
  }
  return { resource: s3Arn(bucket, key) };
}

function contextOf(context: Readonly<Record<string, readonly string[]>>): Map<string, readonly string[]> {
  const unknown = Object.keys(context).find((key) => !isIdentityKey(key.toLowerCase()));
  if (unknown !== undefined)
    throw invalidParameter('context', `'${unknown.slice(0, 64)}' is no condition key`);
  return new Map(Object.entries(context).map(([key, values]) => [key.toLowerCase(), values]));
}

/** Returns the trust policy of the role that is the resource, for the actions that it decides. */
async function trustPolicyOf(
  view: DirectoryView,
  { action, resource }: { readonly action: string; readonly resource: string },
): Promise<string | undefined> {
  const [, accountId, name] = /^arn:aws:iam::([^:]+):role\/(?:.*\/)?([^/]+)$/.exec(resource) ?? [];
  if (accountId === undefined || name === undefined || !action.startsWith('sts:')) return undefined;
  return (await view.get({ kind: 'role', accountId, name })).trustPolicy;
}

type Described = Omit<AnswerOf<(typeof api)['POST /access/explain']>, 'principal' | 'resource' | 'notes'>;

function describe(explanation: Explanation): Described {
  const { decision, by, missingKeys } = explanation;
  const place = by?.statement;
  const where = {
    statement: place?.number ?? null,
    sid: place?.sid ?? null,
    line: place?.span?.start.line ?? null,
  };
  return {
    decision,
    reason: describeAnswer(explanation),
    decided_by: by === undefined ? null : { kind: by.kind, source: by.source, ...where },
    missing_keys: missingKeys,
  };
}
