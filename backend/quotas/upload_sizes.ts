/**
 * Counts the parts of unfinished uploads. Each upload has rows that say what it has added to its bucket's count, and each
 * change of such a row writes a delta in the same batch. So the end of an upload takes back exactly what was added.
 */
import { essential } from '../../s3db/database.ts';
import type { EnginePorts } from '../engine/engine.ts';
import { uploadIdOfKey } from '../engine/rows/row_keys.ts';
import { decodeUpload } from '../engine/rows/upload_rows.ts';
import { readAllParts } from '../engine/uploads/read_parts.ts';
import type { ChangeRows, PartChange } from '../object_changes.ts';
import { bytes, integer, text } from '../state/fields.ts';
import { defineRow, type StateRow, type ValueOf } from '../state/row.ts';
import { putRow, scanPages, tryBatch, type Row } from '../state/state_rows.ts';
import { deltaKey, encodeUsage } from '../state/usage_rows.ts';

/** Rows for each upload. Parts that are written at the same time have neighbouring numbers, so they rarely share one. */
const slots = Array.from({ length: 32 }, (_, slot) => slot);
const rowsPerPage = 100;

export const uploadSizes = defineRow({
  key: 'upload-size:',
  kind: 'size of an upload',
  version: 1,
  fields: { bucketId: bytes, bucket: text, uploadKey: bytes, bytes: integer, parts: integer },
});

type Size = ValueOf<typeof uploadSizes>;
type Ports = Pick<EnginePorts, 'state' | 'randomBytes'>;

/** A row as it was read. */
interface Slot {
  readonly row: StateRow<Size>;
  readonly found: { readonly bytes: Uint8Array; readonly row: Size } | undefined;
}

/** Returns the rows that count a part. */
export async function countPart(
  ports: Ports,
  uploadKey: Uint8Array,
  { bucket, partNumber, growth }: PartChange,
): Promise<Required<ChangeRows>> {
  const row = rowOf(uploadKey, partNumber % slots.length);
  const found = await row.find(ports.state);
  // The part that is replaced may not have been counted yet.
  const sum = (field: 'bytes' | 'parts'): number => Math.max(0, (found?.row[field] ?? 0) + growth[field]);
  const size = {
    bucketId: bucket.id,
    bucket: bucket.name,
    uploadKey,
    bytes: sum('bytes'),
    parts: sum('parts'),
  };
  return resize(ports, { row, found }, size);
}

/** Returns the rows that take an upload out of the count, and the bytes that were counted for it. */
export async function countEnd(
  ports: Ports,
  uploadKey: Uint8Array,
): Promise<Required<ChangeRows> & { readonly bytes: number }> {
  const all = await readSlots(ports, uploadKey);
  const sizes = all.flatMap(({ found }) => found?.row ?? []);
  const sum = (field: 'bytes' | 'parts'): number => sizes.reduce((total, size) => total + size[field], 0);
  const [first] = sizes;
  return {
    bytes: sum('bytes'),
    conditions: all.map(({ row, found }) => row.unchanged(found)),
    operations: [
      ...all.flatMap(({ row, found }) => (found === undefined ? [] : row.delete())),
      ...(first === undefined
        ? []
        : [delta(ports, { ...first, bytes: 0 - sum('bytes'), parts: 0 - sum('parts') })]),
    ],
  };
}

/**
 * Corrects the count from the uploads themselves, because earlier releases write parts and end uploads without it: before
 * an upgrade, during one, and after a rollback. Yields after each upload. What changes meanwhile waits for the next call.
 */
export async function* recountUploads(ports: Ports): AsyncGenerator<void> {
  const { state } = ports;
  const request = { table: 'multipart', prefix: new Uint8Array(0), limit: rowsPerPage } as const;
  for await (const { items } of scanPages(state, request)) {
    for (const upload of items) {
      await recount(ports, upload);
      yield;
    }
  }
  let last: Uint8Array = new Uint8Array(0);
  for await (const { row } of uploadSizes.scan(state, { pageRows: rowsPerPage })) {
    if (Buffer.compare(row.uploadKey, last) === 0) continue;
    last = row.uploadKey;
    if (!(await state.exists('multipart', last))) {
      const { conditions, operations } = await countEnd(ports, last);
      if (operations.length > 0)
        await tryBatch(state, { conditions: [essential, ...conditions], operations });
    }
    yield;
  }
}

async function recount(ports: Ports, { key: uploadKey, value }: Row): Promise<void> {
  // The parts are read second. So if one is counted in between, the condition on its row fails.
  const all = await readSlots(ports, uploadKey);
  const stored = await readAllParts(ports, uploadIdOfKey(uploadKey));
  const bySlot = Map.groupBy(stored.values(), ({ partNumber }) => partNumber % slots.length);
  const bucket = Buffer.from(uploadKey.subarray(0, uploadKey.indexOf(0))).toString();
  const upload = { bucketId: decodeUpload(value).bucketId, bucket, uploadKey };
  for (const [at, slot] of all.entries()) {
    const parts = bySlot.get(at) ?? [];
    const size = {
      ...upload,
      bytes: parts.reduce((sum, { row }) => sum + row.sizeBytes, 0),
      parts: parts.length,
    };
    const { conditions, operations } = resize(ports, slot, size);
    if (operations.length === 0) continue;
    const isUnfinished = { table: 'multipart', key: uploadKey, exists: true };
    await tryBatch(ports.state, { conditions: [essential, isUnfinished, ...conditions], operations });
  }
}

function resize(ports: Ports, { row, found }: Slot, size: Size): Required<ChangeRows> {
  const growth = { bytes: size.bytes - (found?.row.bytes ?? 0), parts: size.parts - (found?.row.parts ?? 0) };
  if (growth.bytes === 0 && growth.parts === 0) return { conditions: [], operations: [] };
  return {
    conditions: [row.unchanged(found)],
    operations: [row.put(size), delta(ports, { ...size, ...growth })],
  };
}

function delta({ randomBytes }: Ports, growth: Size): ChangeRows['operations'][number] {
  const usage = { bucket: growth.bucket, bytes: growth.bytes, versions: growth.parts };
  return putRow(deltaKey(growth.bucketId, randomBytes(8), 'parts'), encodeUsage(usage));
}

async function readSlots({ state }: Ports, uploadKey: Uint8Array): Promise<Slot[]> {
  const found = await Array.fromAsync(uploadSizes.at(uploadIdOfKey(uploadKey)).scan(state));
  return slots.map((slot) => ({
    row: rowOf(uploadKey, slot),
    found: found.find(({ key }) => key.at(-1) === slot),
  }));
}

function rowOf(uploadKey: Uint8Array, slot: number): StateRow<Size> {
  return uploadSizes.at(uploadIdOfKey(uploadKey), Buffer.of(slot));
}
