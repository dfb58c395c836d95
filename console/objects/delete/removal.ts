import { checksumHeaders } from '../../api/checksum.ts';
import { hasCode, textOf, unlessRefused } from '../../api/http.ts';
import { ifUnchanged } from '../../api/object.ts';
import { s3, s3Xml, type Entry } from '../../api/s3.ts';
import type { Session } from '../../api/session.ts';
import { nullVersion } from '../../api/versions.ts';
import { xmlOf } from '../../api/xml.ts';
import type { Progress } from '../../ui/progress.ts';
import { identityOf, type Target } from './targets.ts';

/** Small enough that a stop takes effect soon. */
const batchSize = 200;
/** Keys that XML can't hold, or that a parser might change into another key. */
const unfitForXml = /[\p{Cc}\u2028\u2029\ufffe\uffff]|^\s|\s$/u;
const changed = 'It has changed since it was listed or counted, so it was left as it is.';

export const bypassHeader = { 'x-amz-bypass-governance-retention': 'true' };

interface Removal {
  readonly bucket: string;
  readonly progress: Progress;
  readonly bypassesGovernance: boolean;
}

/** Deletes targets in their order. A stop lets the running request finish, so that the reported numbers are exact. */
export async function remove(
  session: Session,
  {
    targets,
    counted,
    ...removal
  }: Removal & {
    readonly targets: AsyncIterable<Target> | Iterable<Target>;
    /** Identities of the targets that the person agreed to lose. If it is given, all others stay. */
    readonly counted: ReadonlySet<string> | undefined;
  },
): Promise<void> {
  const batch: Target[] = [];
  const flush = async (): Promise<void> => {
    const [first, ...rest] = batch.splice(0);
    if (first === undefined) return;
    if (rest.length === 0) await removeOne(session, { ...removal, target: first });
    else await removeMany(session, { ...removal, targets: [first, ...rest] });
  };
  for await (const target of targets) {
    if (counted?.has(identityOf(target)) === false) {
      removal.progress.fail(target.key, changed);
      continue;
    }
    const goesAlone = target.uploadId !== undefined || unfitForXml.test(target.key);
    if (goesAlone) await flush();
    batch.push(target);
    if (goesAlone || batch.length === batchSize) await flush();
  }
  await flush();
}

/** Deletes a bucket, and returns false if it isn't empty. */
export async function removeBucket(session: Session, bucket: string): Promise<boolean> {
  return (await unlessRefused(s3(session, { bucket, method: 'DELETE' }), 'BucketNotEmpty')) !== undefined;
}

/** Returns what a target must still be. A key and the version `null` can get other content, but other versions can't. */
function expected({ versionId = nullVersion, sizeBytes, modified }: Target): Entry['object'] {
  return versionId === nullVersion && modified !== undefined ? { sizeBytes, modified } : undefined;
}

async function removeOne(session: Session, removal: Removal & { readonly target: Target }): Promise<void> {
  const { bucket, progress, bypassesGovernance } = removal;
  const { uploadId, ...name } = removal.target;
  const state = expected(removal.target);
  const headers = { ...(state && ifUnchanged(state)), ...(bypassesGovernance && bypassHeader) };
  const request = uploadId === undefined ? { headers } : { query: { uploadId } };
  await progress.attempt(name.key, () =>
    s3(session, { bucket, ...name, ...request, method: 'DELETE' }).catch((error: unknown) => {
      throw hasCode(error, 'PreconditionFailed') ? new Error(changed) : error;
    }),
  );
}

async function removeMany(
  session: Session,
  { bucket, progress, bypassesGovernance, targets }: Removal & { readonly targets: readonly Target[] },
): Promise<void> {
  progress.signal.throwIfAborted();
  const body = xmlOf('Delete', {
    Quiet: 'true',
    Object: targets.map((target) => {
      const state = expected(target);
      const conditions = state && {
        Size: String(state.sizeBytes),
        LastModifiedTime: new Date(state.modified).toUTCString(),
      };
      return { Key: target.key, VersionId: target.versionId, ...conditions };
    }),
  });
  const headers = { ...checksumHeaders(body), ...(bypassesGovernance && bypassHeader) };
  const xml = await s3Xml(session, { bucket, method: 'POST', query: { delete: '' }, headers, body });
  const errors = xml.querySelectorAll('Error');
  for (const error of errors) {
    const code = textOf(error, 'Code');
    progress.fail(
      textOf(error, 'Key'),
      code === 'PreconditionFailed' ? changed : textOf(error, 'Message') || code,
    );
  }
  progress.did(targets.length - errors.length);
}
