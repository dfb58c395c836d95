/** Codecs of the fields that several rows have. */
import { given } from '../../../base/given.ts';
import type {
  Checksum,
  ChecksumAlgorithm,
  ChecksumType,
  ObjectMetadata,
  ObjectLock,
  Owner,
  SystemMetadata,
  Tags,
} from '../../backend.ts';
import { checksumAlgorithms } from '../../content/checksums/checksums.ts';
import { CorruptRecordError, type RecordFields } from '../../../base/bytes/cbor_record.ts';

/** Tags and lock of a version. */
interface Marks {
  readonly tags?: Tags;
  readonly lock?: ObjectLock;
}

export function marksRecord(row: Marks): Readonly<Record<string, unknown>> {
  const { tags, lock } = row;
  return {
    tags: tags === undefined || tags.size === 0 ? undefined : [...tags],
    lock:
      lock === undefined
        ? undefined
        : {
            ...given({ legalHold: lock.legalHold }),
            ...(lock.retention === undefined ? {} : { ...lock.retention }),
          },
  };
}

export function marksOf(fields: RecordFields): Marks {
  const tags = fields.optionalArray('tags');
  const lock = fields.optionalMap('lock');
  return {
    ...(tags === undefined ? {} : { tags: new Map(tags.map(pairOf)) }),
    ...(lock === undefined ? {} : { lock: lockOf(lock) }),
  };
}

function lockOf(fields: RecordFields): ObjectLock {
  const mode = fields.optionalText('mode');
  if (mode !== undefined && mode !== 'GOVERNANCE' && mode !== 'COMPLIANCE') {
    throw new CorruptRecordError(`no retention mode is called ${mode}`);
  }
  return {
    ...(fields.has('legalHold') ? { legalHold: fields.boolean('legalHold') } : {}),
    ...(mode === undefined ? {} : { retention: { mode, untilMs: fields.integer('untilMs') } }),
  };
}

export function metadataRecord(metadata: ObjectMetadata): Readonly<Record<string, unknown>> {
  const present = Object.entries(metadata.system).filter(([, value]) => value !== undefined);
  // Store pairs, because a client can name a header `__proto__`.
  return { system: Object.fromEntries(present), user: Object.entries(metadata.user) };
}

export function metadataOf(fields: RecordFields): ObjectMetadata {
  // Only this code writes the names of system headers. Unknown ones come from a newer version of s3d and are kept.
  const system: SystemMetadata = fields.map('system').texts();
  return { system, user: Object.fromEntries((fields.optionalArray('user') ?? []).map(pairOf)) };
}

function pairOf(value: unknown): [string, string] {
  if (Array.isArray(value)) {
    const [name, text] = value as readonly unknown[];
    if (typeof name === 'string' && typeof text === 'string') return [name, text];
  }
  throw new CorruptRecordError('a pair of names and values in the row is invalid');
}

export function ownerOf(fields: RecordFields): Owner {
  return ownerIn(fields.map('owner'));
}

export function ownerIn(owner: RecordFields): Owner {
  return { id: owner.text('id'), displayName: owner.text('displayName') };
}

export function checksumOf(fields: RecordFields): Checksum | undefined {
  const checksum = fields.optionalMap('checksum');
  if (checksum === undefined) return undefined;
  return { algorithm: algorithmOf(checksum), type: typeOf(checksum), value: checksum.text('value') };
}

export function algorithmOf(fields: RecordFields): ChecksumAlgorithm {
  const name = fields.text('algorithm');
  const algorithm = checksumAlgorithms.find((known) => known === name);
  if (algorithm === undefined) throw new CorruptRecordError(`no checksum algorithm is called ${name}`);
  return algorithm;
}

export function typeOf(fields: RecordFields): ChecksumType {
  const name = fields.text('type');
  if (name === 'FULL_OBJECT' || name === 'COMPOSITE') return name;
  throw new CorruptRecordError(`no checksum type is called ${name}`);
}
