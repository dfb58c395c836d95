/** Walks over the content that uploads and versions use. Only the metadata knows of a file that is missing. */
import { CorruptRecordError } from '../../../base/bytes/cbor_record.ts';
import { given } from '../../../base/given.ts';
import { hasCode, isNoDescriptor } from '../../../base/system_errors.ts';
import { UnavailableError } from '../../../s3db/errors.ts';
import { bytesEqual } from '../../../s3db/key_bytes.ts';
import { ValueDamagedError } from '../../../s3db/tables/level_tables.ts';
import { ContentMissingError, type Locator } from '../../data_store.ts';
import type { Damage } from '../../engine/content/damage_list.ts';
import type { EngineContext } from '../../engine/context.ts';
import { uploadIdText } from '../../engine/ids.ts';
import { decodeContent, type ContentRow } from '../../engine/rows/content_row.ts';
import { keyOfOrdered, uploadIdOfKey } from '../../engine/rows/row_keys.ts';
import { decodeVersion } from '../../engine/rows/version_row.ts';
import { readAllParts } from '../../engine/uploads/read_parts.ts';
import type { Row } from '../../state/state_rows.ts';

/** Uploads come first, so that one that is completed during a walk is met as a version. */
const tables = ['multipart', 'versions'] as const;
/** The keys below this one in table `versions` are copies and index entries. No bucket name begins so. */
const firstKey = Uint8Array.of(2);

/** A part of an upload or version. Positions are ordered like their fields. */
export interface Position {
  readonly table: (typeof tables)[number];
  readonly key: Uint8Array;
  readonly part: number;
}

export const firstPosition: Position = { table: 'multipart', key: firstKey, part: 0 };

export function isAfter(a: Position, b: Position): boolean {
  const order = tables.indexOf(a.table) - tables.indexOf(b.table) || Buffer.compare(a.key, b.key);
  return (order || a.part - b.part) > 0;
}

export interface UsedFile {
  /** Its entry for the list of damaged objects. */
  readonly entry: Damage;
  /** Undefined if the row of the part is missing. */
  readonly locator: Locator | undefined;
  /** Reads the metadata again. Garbage collection removes a file only after this has become false. */
  readonly isStillUsed: () => Promise<boolean>;
}

export interface Step {
  readonly position: Position;
  readonly sizeBytes: number;
  /** Absent for inline content, content in a remote, and delete markers. */
  readonly file?: UsedFile;
  /** Present if the object's rows don't tell where its content is. */
  readonly unchecked?: { readonly bucket: string; readonly key: string; readonly err: Error };
}

/** Yields at least one step for each upload and version from `from` on, inclusive. It holds one page of rows. */
export async function* usedFiles(
  context: EngineContext,
  { from, pageRows = 200 }: { readonly from: Position; readonly pageRows?: number },
): AsyncGenerator<Step> {
  const { state } = context;
  for (const table of tables.slice(tables.indexOf(from.table))) {
    const start = table === from.table ? from : { table, key: firstKey, part: 0 };
    const value = await state.get(table, start.key);
    if (value !== undefined) yield* stepsOf(context, { ...start, value });
    for (let startAfter: Uint8Array | undefined = start.key; startAfter !== undefined;) {
      const page = await state.scan({ table, prefix: new Uint8Array(0), startAfter, limit: pageRows });
      for (const row of page.items) yield* stepsOf(context, { ...row, table, part: 0 });
      startAfter = page.next;
    }
  }
}

/**
 * Runs a check of a file, and returns its error if that means damage to an object that still exists.
 * @throws the errors that say nothing about the file
 */
export async function faultOf(
  { locator, isStillUsed }: UsedFile,
  { check, signal }: { readonly check: (locator: Locator) => Promise<void>; readonly signal: AbortSignal },
): Promise<unknown> {
  try {
    if (locator === undefined) throw new ContentMissingError('the row of a part is missing');
    await check(locator);
    return undefined;
  } catch (error) {
    if (signal.aborted || error instanceof UnavailableError) throw error;
    if (isNoDescriptor(error) || hasCode(error, 'ENOMEM')) throw error;
    return (await isStillUsed()) ? error : undefined;
  }
}

type Owner = Position & Row;

async function* stepsOf(context: EngineContext, owner: Owner): AsyncGenerator<Step> {
  const { table, key } = owner;
  const bucket = String.fromCharCode(...key.subarray(0, key.indexOf(0)));
  const name = { bucket, key: keyOfOrdered(bucket, key) };
  try {
    yield* (table === 'versions' ? stepsOfVersion : stepsOfUpload)(context, { ...owner, name });
  } catch (error) {
    if (!(error instanceof CorruptRecordError || error instanceof ValueDamagedError)) throw error;
    yield { position: { table, key, part: owner.part }, sizeBytes: 0, unchecked: { ...name, err: error } };
  }
}

type NamedOwner = Owner & { readonly name: Pick<Damage, 'bucket' | 'key'> };

async function* stepsOfVersion(context: EngineContext, owner: NamedOwner): AsyncGenerator<Step> {
  const { table, key, name } = owner;
  const { contentId, versionId, deleteMarker } = decodeVersion(owner.value);
  const isOwned = async (): Promise<boolean> => {
    const now = await context.state.get(table, key);
    return now !== undefined && bytesEqual(decodeVersion(now).contentId, contentId);
  };
  const row = deleteMarker === true ? undefined : await contentRow(context, contentId);
  if (row === undefined && deleteMarker !== true && (await isOwned()))
    throw new CorruptRecordError('the row of its content is missing');
  const object = { ...name, contentId, ...(versionId !== 'null' && { versionId }), isMismatch: false };
  if (row?.parts === undefined || row.tier !== undefined) {
    const file = row && fileOf(context, { row, entry: { ...object, partId: contentId }, isOwned });
    yield { position: { table, key, part: 0 }, sizeBytes: row?.sizeBytes ?? 0, ...given({ file }) };
    return;
  }
  for (const [part, { contentId: partId, sizeBytes }] of row.parts.entries()) {
    if (part < owner.part) continue;
    const entry = { ...object, partId };
    const file = fileOf(context, { row: await contentRow(context, partId), entry, isOwned });
    yield { position: { table, key, part }, sizeBytes, ...given({ file }) };
  }
}

async function* stepsOfUpload(context: EngineContext, owner: NamedOwner): AsyncGenerator<Step> {
  const { state } = context;
  const { table, key, name } = owner;
  const id = uploadIdOfKey(key);
  if (owner.part === 0) yield { position: { table, key, part: 0 }, sizeBytes: 0 };
  for (const [part, stored] of await readAllParts(context, id)) {
    if (part < owner.part) continue;
    const { contentId, pieceId: partId = contentId } = stored.row;
    const isOwned = async (): Promise<boolean> => {
      const now = await state.get('parts', stored.key);
      return now !== undefined && bytesEqual(now, stored.bytes) && state.exists(table, key);
    };
    const upload = { id: uploadIdText(id), partNumber: part };
    const entry = { ...name, upload, contentId, partId, isMismatch: false };
    const file = fileOf(context, { row: await contentRow(context, partId), entry, isOwned });
    // The total of a pass is the usage of the buckets, which leaves uploads out.
    yield { position: { table, key, part }, sizeBytes: 0, ...given({ file }) };
  }
}

function fileOf(
  context: EngineContext,
  part: {
    readonly row: ContentRow | undefined;
    readonly entry: Damage;
    readonly isOwned: () => Promise<boolean>;
  },
): UsedFile | undefined {
  const { row, entry, isOwned } = part;
  const locator = row?.locator;
  if (row !== undefined && (locator === undefined || context.data.isInline?.(locator) === true))
    return undefined;
  const isStillUsed = async (): Promise<boolean> => {
    const none = new Uint8Array(0);
    const now = (await contentRow(context, entry.partId))?.locator;
    return bytesEqual(now ?? none, locator ?? none) && isOwned();
  };
  return { entry, locator, isStillUsed };
}

/** Reads past the cache of content rows, which belongs to the clients. */
async function contentRow({ state }: EngineContext, contentId: Uint8Array): Promise<ContentRow | undefined> {
  const bytes = await state.get('objects', contentId);
  return bytes && decodeContent(bytes);
}
