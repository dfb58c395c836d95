import { textOf } from '../../api/http.ts';
import { s3, s3Xml, sha256Of } from '../../api/s3.ts';
import type { Session } from '../../api/session.ts';
import type { Progress } from '../../ui/progress.ts';
import type { Target } from './targets.ts';
import { xmlOf } from '../xml.ts';

/** Small enough that a stop takes effect soon. */
const batchSize = 200;
/** Keys that XML can't hold, or that a parser might change into another key. */
const unfitForXml = /[\p{Cc}\u2028\u2029\ufffe\uffff]|^\s|\s$/u;

export const bypassHeader = { 'x-amz-bypass-governance-retention': 'true' };

interface Removal {
  readonly bucket: string;
  readonly progress: Progress;
  readonly bypassesGovernance: boolean;
}

/** Deletes targets in their order. A stop lets the running request finish, so that the reported numbers are exact. */
export async function remove(
  session: Session,
  { targets, ...removal }: Removal & { readonly targets: AsyncIterable<Target> | Iterable<Target> },
): Promise<void> {
  const batch: Target[] = [];
  const flush = async (): Promise<void> => {
    const [first, ...rest] = batch.splice(0);
    if (first === undefined) return;
    if (rest.length === 0) await removeOne(session, { ...removal, target: first });
    else await removeMany(session, { ...removal, targets: [first, ...rest] });
  };
  for await (const target of targets) {
    // DeleteObjects needs a checksum, and browsers compute one only in a secure context.
    const goesAlone = target.uploadId !== undefined || unfitForXml.test(target.key) || !isSecureContext;
    if (goesAlone) await flush();
    batch.push(target);
    if (goesAlone || batch.length === batchSize) await flush();
  }
  await flush();
}

async function removeOne(session: Session, removal: Removal & { readonly target: Target }): Promise<void> {
  const { bucket, progress, bypassesGovernance } = removal;
  const { uploadId, ...name } = removal.target;
  const headers = bypassesGovernance ? bypassHeader : {};
  const request = uploadId === undefined ? { headers } : { query: { uploadId } };
  await progress.attempt(name.key, () => s3(session, { bucket, ...name, ...request, method: 'DELETE' }));
}

async function removeMany(
  session: Session,
  { bucket, progress, bypassesGovernance, targets }: Removal & { readonly targets: readonly Target[] },
): Promise<void> {
  progress.signal.throwIfAborted();
  const body = xmlOf('Delete', {
    Quiet: 'true',
    Object: targets.map(({ key, versionId }) => ({ Key: key, VersionId: versionId })),
  });
  const headers = {
    'x-amz-checksum-sha256': await sha256Of(new Blob([body])),
    ...(bypassesGovernance && bypassHeader),
  };
  const xml = await s3Xml(session, { bucket, method: 'POST', query: { delete: '' }, headers, body });
  const errors = xml.querySelectorAll('Error');
  for (const error of errors)
    progress.fail(textOf(error, 'Key'), textOf(error, 'Message') || textOf(error, 'Code'));
  progress.did(targets.length - errors.length);
}
