/**
 * Copies or moves objects. Every write and deletion is conditional, so a job destroys only the targets that its plan found,
 * and only those sources that it has copied. A move within a bucket is a rename where the bucket can do that.
 */
import { ApiError, hasCode, isDenial, messageOf } from '../api/http.ts';
import { headersOf, ifUnchanged, type Head } from '../api/object.ts';
import { inParallel } from '../api/parallel.ts';
import { objectsBelow, s3, type Entry, type Folder, type ObjectName } from '../api/s3.ts';
import type { Session } from '../api/session.ts';
import { protectOldVersion, readVersioning, requireVersioning, type Reading } from '../api/versions.ts';
import type { Progress } from '../ui/progress.ts';
import { copyObject } from './copy.ts';
import { checkRoots, checkSteps, maxObjects, type Root, type Step } from './copy_plan.ts';

export interface CopyPlan {
  readonly fromBucket: string;
  readonly toBucket: string;
  readonly steps: readonly Step[];
  /** Whether the target bucket is known to keep replaced objects as versions. */
  readonly keepsVersions: boolean;
}

/** Finds the sources, and the targets that exist. It changes nothing. */
export async function planCopy(
  session: Session,
  request: Pick<CopyPlan, 'fromBucket' | 'toBucket'> & {
    readonly roots: readonly (Root & { readonly sizeBytes: number })[];
    readonly signal: AbortSignal;
  },
): Promise<CopyPlan> {
  const { fromBucket, toBucket, roots, signal } = request;
  const target = { bucket: toBucket, signal };
  const place = { isSameBucket: fromBucket === toBucket };
  checkRoots(roots, place);
  const steps: Step[] = [];
  const maybeTaken = new Set<string>();
  for (const root of roots) {
    if (root.isFolder) {
      const first = steps.length;
      for (const { key, object } of await list(session, { bucket: fromBucket, prefix: root.from, signal }))
        steps.push({
          from: key,
          to: root.to + key.slice(root.from.length),
          sizeBytes: object?.sizeBytes ?? 0,
        });
      if (steps.length > maxObjects) break;
      const taken = await allKeys(session, { ...target, prefix: root.to });
      for (const { to } of steps.slice(first)) if (taken?.has(to) !== false) maybeTaken.add(to);
    } else {
      steps.push(root);
      maybeTaken.add(root.to);
    }
  }
  checkSteps(steps, place);
  if (steps.length === 0) throw new Error('There are no objects in this folder.');
  await inParallel([...steps.entries()], async ([at, step]) => {
    if (maybeTaken.has(step.to)) steps[at] = await withExisting(session, { ...target, step });
  });
  return {
    fromBucket,
    toBucket,
    steps,
    keepsVersions: (await readVersioning(session, target)) === 'Enabled',
  };
}

/** Carries out a plan. An object that fails is recorded, and the others go on. */
export async function runCopy(
  session: Session,
  job: CopyPlan & { readonly isMove: boolean; readonly progress: Progress },
): Promise<void> {
  const { steps, isMove, progress } = job;
  const { signal } = progress;
  const [source, target] = [
    { bucket: job.fromBucket, signal },
    { bucket: job.toBucket, signal },
  ];
  if (job.keepsVersions && steps.some(({ existing }) => existing !== undefined))
    await requireVersioning(session, target);
  const ofTarget = await readVersioning(session, target);
  const ofSource = isMove ? await readVersioning(session, source) : undefined;

  let renames =
    isMove && source.bucket === target.bucket && ofSource !== 'Enabled' && ofSource !== 'Suspended';

  const transfer = async ({ from: key, to, existing, sizeBytes }: Step): Promise<void> => {
    const from = { bucket: source.bucket, key };
    const condition: Head = existing === undefined ? { 'if-none-match': '*' } : { 'if-match': existing.etag };
    if (renames) {
      const outcome = await rename(session, { ...from, to, condition });
      if (outcome === 'renamed') {
        progress.didBytes(sizeBytes);
        return;
      }
      if (outcome === 'unsupported') renames = false;
    }
    if (ofSource !== undefined) await protectOldVersion(session, { ...source, key, versioning: ofSource });
    await protectOldVersion(session, { ...target, key: to, versioning: ofTarget });
    const copied = await copyObject(session, {
      from,
      to: { bucket: target.bucket, key: to },
      headers: condition,
      signal,
      onCopied: (bytes) => progress.didBytes(bytes),
    }).catch((error: unknown) => {
      throw explained(error);
    });
    if (!isMove) return;
    // The time also tells apart an object that has the same content, but was stored again with other metadata.
    const { etag = '', 'content-length': size, 'last-modified': modified = '' } = copied;
    const headers = { 'if-match': etag, ...ifUnchanged({ sizeBytes: Number(size), modified }) };
    // A stop doesn't interrupt this request, so that the report is true.
    await s3(session, { ...from, method: 'DELETE', headers }).catch((error: unknown) => {
      if (hasCode(error, 'NoSuchKey')) return;
      const reason = hasCode(error, 'PreconditionFailed') ? 'It has changed since.' : messageOf(error);
      throw new Error(`It was copied, but not removed here. ${reason}`);
    });
  };
  await inParallel(steps, (step) => progress.attempt(step.from, () => transfer(step)));
}

/** Moves an object in one step. A stop doesn't interrupt the request, so that the report is true. */
async function rename(
  session: Session,
  { bucket, key, to, condition }: ObjectName & { readonly to: string; readonly condition: Head },
): Promise<'renamed' | 'unsupported' | 'denied'> {
  const headers = { ...condition, 'x-amz-rename-source': `/${bucket}/${encodeURIComponent(key)}` };
  try {
    await s3(session, { bucket, key: to, method: 'PUT', query: { renameObject: '' }, headers });
    return 'renamed';
  } catch (error) {
    if (hasCode(error, 'NotImplemented')) return 'unsupported';
    // A copy needs fewer rights, and tells which one is missing.
    if (isDenial(error)) return 'denied';
    throw explained(error);
  }
}

/** Returns the objects below a prefix, and stops once they are more than `maxObjects`. */
async function list(session: Session, folder: Folder & Reading): Promise<Entry[]> {
  const entries: Entry[] = [];
  for await (const entry of objectsBelow(session, folder)) if (entries.push(entry) > maxObjects) break;
  return entries;
}

/** Returns the keys below a prefix, or undefined if they are too many or may not be listed. */
async function allKeys(session: Session, folder: Folder & Reading): Promise<Set<string> | undefined> {
  try {
    const entries = await list(session, folder);
    return entries.length > maxObjects ? undefined : new Set(entries.map(({ key }) => key));
  } catch (error) {
    if (isDenial(error)) return undefined;
    throw error;
  }
}

async function withExisting(
  session: Session,
  { step, ...target }: Reading & { readonly step: Step },
): Promise<Step> {
  try {
    const { etag = '', 'content-length': size } = await headersOf(session, { ...target, key: step.to });
    return { ...step, existing: { etag, sizeBytes: Number(size) } };
  } catch (error) {
    // A target that can't be read counts as free. If it isn't, the condition of the copy protects it.
    if (error instanceof ApiError && [400, 403, 404].includes(error.status)) return step;
    throw error;
  }
}

function explained(error: unknown): unknown {
  if (hasCode(error, 'PreconditionFailed', 'ConditionalRequestConflict'))
    return new Error('The source has changed, or another object is at the target. Nothing was replaced.');
  return hasCode(error, 'AccessDenied') ? new Error(`You may not copy it there. ${messageOf(error)}`) : error;
}
