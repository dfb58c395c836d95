import type { ForeignVersion, ObjectMetadata, Owner, Tags } from '../../backend.ts';
import { commit, type Proposal } from '../commit.ts';
import type { EngineContext } from '../context.ts';
import { contentIdOf, mintId } from '../ids.ts';
import { checkKey } from '../object_keys.ts';
import type { RemotePlace } from '../rows/content_row.ts';
import { replaceCurrent, shownVersionId } from '../versions/current_version.ts';
import { readTarget, type TargetName } from '../versions/targets.ts';

interface LinkRequest extends TargetName {
  readonly foreign: ForeignVersion;
  readonly source: RemotePlace;
  readonly sizeBytes: number;
  readonly owner: Owner;
  readonly metadata: ObjectMetadata;
  readonly storageClass: string;
  readonly tags?: Tags | undefined;
}

/**
 * Inserts a foreign version without copying its bytes. Reads go to the source until a write of the kind `content` brings
 * them.
 * @throws BackendError VersionAlreadyExists
 */
export async function linkVersion(context: EngineContext, request: LinkRequest): Promise<void> {
  await commit(context, () => proposeLink(context, request));
}

export async function proposeLink(
  context: EngineContext,
  request: LinkRequest,
): Promise<Proposal<undefined>> {
  const { key, source, sizeBytes } = request;
  checkKey(key);
  const contentId = contentIdOf(request.bucket, key, mintId(context));
  const target = await readTarget(context, request);
  const { row, growth, conditions, operations } = await replaceCurrent(context, target, {
    ...request,
    contentId,
    etag: source.etag,
    place: { remote: { ...source, isSource: true } },
  });
  const change = {
    event: 'ObjectCreated:Put',
    bucket: target.bucket.row,
    key,
    made: { sizeBytes, etag: row.etag },
    atMs: row.mtimeMs,
    ...shownVersionId(row),
    growth,
    foreign: request.foreign.kind,
  } as const;
  return { conditions, operations, changes: [change], result: undefined };
}
