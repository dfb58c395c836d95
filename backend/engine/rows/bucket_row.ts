import { given } from '../../../base/given.ts';
import type { BucketInfo, BucketSetting } from '../../backend.ts';
import { decodeRecord, encodeRecord, type RecordFields } from '../../../base/bytes/cbor_record.ts';
import { ownerOf } from './shared_fields.ts';

const VERSION = 1;
/** Record version of the rows that a program without format version 3 would misread. It refuses them instead. */
const EXTENDED = 2;
/** The same for format version 5. In a continued migration, an older program would replace what clients have written. */
const CONTINUED = 3;
/** The same for format version 9. An older program would ignore the fence of a paired site, and pass on no deletions. */
const PAIRED = 4;
/** The same for format version 16. An older program would keep nothing of what it deletes. */
const UNDO = 5;

/** Row of table `buckets`. */
export interface BucketRow extends BucketInfo {
  /**
   * Unique ID of the bucket (16 bytes). It distinguishes the bucket's rows from those of an earlier bucket with the
   * same name.
   */
  readonly id: Uint8Array;
  /** Text of each setting, or a reference to it. */
  readonly settingPlaces: ReadonlyMap<BucketSetting, SettingPlace>;
  /**
   * Whether encryption at rest is shown as the bucket's default encryption. Buckets of earlier versions lack this, so that
   * tools that compare configurations see no change after an upgrade.
   */
  readonly showsAtRest?: true;
  /** Whether the bucket has or had a version whose ID has the form of another store. */
  readonly hasForeignIds?: true;
  /** Whether a replication rule has `deleteVersions`. The rules themselves may be in a row of their own. */
  readonly sendsDeletions?: boolean;
  /** See `Bucket`. An earlier release drops it with any change, so it never outlasts an owner's request for versioning. */
  readonly isVersionedByPair?: boolean;
  /** Present once the store has undo. The bucket's versions may then share their content. */
  readonly undo?: UndoWindow;
}

export interface UndoWindow {
  /** Time for which deleted versions are kept, if an operator has set it. Absent: `[gc] delay`, while there is space. */
  readonly windowMs?: number;
  /** When the window was turned on; 0 if the bucket was created with it. */
  readonly sinceMs: number;
}

/** Text of a setting. For a long text, the digest with which its row in `settings` is found. */
export type SettingPlace = string | Uint8Array;

export function encodeBucket(row: BucketRow): Uint8Array {
  // An older program would answer 404 for what hasn't arrived, and would accept writes that are never replicated.
  const isExtended =
    row.hasForeignIds ?? (row.settingPlaces.has('migration') || row.settingPlaces.has('replication'));
  const version = isContinued(row) ? CONTINUED : isExtended ? EXTENDED : VERSION;
  const isPaired = row.settingPlaces.has('site') || row.sendsDeletions === true;
  return encodeRecord(row.undo === undefined ? (isPaired ? PAIRED : version) : UNDO, {
    id: row.id,
    name: row.name,
    owner: { ...row.owner },
    createdMs: row.createdMs,
    region: row.region,
    public: row.public,
    ...given({ showsAtRest: row.showsAtRest, hasForeignIds: row.hasForeignIds, undo: row.undo }),
    ...(row.sendsDeletions === true ? { sendsDeletions: true } : {}),
    ...(row.isVersionedByPair === true ? { isVersionedByPair: true } : {}),
    ...(row.settingPlaces.size === 0 ? {} : { settings: Object.fromEntries(row.settingPlaces) }),
  });
}

function isContinued({ settingPlaces }: BucketRow): boolean {
  // This setting is always short enough to be in the row.
  const place = settingPlaces.get('migration');
  return typeof place === 'string' && place.includes('"isContinued":true');
}

export function decodeBucket(bytes: Uint8Array): BucketRow {
  const fields = decodeRecord(bytes, { kind: 'bucket', newest: UNDO });
  const undo = fields.optionalMap('undo');
  return {
    id: fields.bytes('id'),
    name: fields.text('name'),
    owner: ownerOf(fields),
    createdMs: fields.integer('createdMs'),
    region: fields.text('region'),
    public: fields.boolean('public'),
    ...(fields.has('showsAtRest') ? { showsAtRest: true } : {}),
    ...(fields.has('hasForeignIds') ? { hasForeignIds: true } : {}),
    ...(fields.has('sendsDeletions') ? { sendsDeletions: true } : {}),
    ...(fields.has('isVersionedByPair') ? { isVersionedByPair: true } : {}),
    ...(undo && {
      undo: { sinceMs: undo.integer('sinceMs'), ...given({ windowMs: undo.optionalInteger('windowMs') }) },
    }),
    settingPlaces: settingPlacesOf(fields.optionalMap('settings')),
  };
}

/**
 * Returns the settings of a bucket. Their names need no check, because only s3d writes them. Unknown names come from a
 * newer version of s3d and are kept.
 */
function settingPlacesOf(fields: RecordFields | undefined): ReadonlyMap<BucketSetting, SettingPlace> {
  return fields === undefined
    ? new Map()
    : (fields.textsOrBytes() as ReadonlyMap<BucketSetting, SettingPlace>);
}
