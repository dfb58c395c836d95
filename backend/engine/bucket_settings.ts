import { createHash } from 'node:crypto';
import type { Bucket, BucketSetting } from '../backend.ts';
import type { Operation } from '../../s3db/database.ts';
import type { RowReader } from '../state/row_copies.ts';
import type { EngineContext } from './context.ts';
import { settingKey } from './rows/row_keys.ts';
import type { BucketRow, SettingPlace } from './rows/bucket_row.ts';

/**
 * Maximum length of a setting's text in the bucket's row. Longer texts get a row of their own. The bucket's row must
 * stay small, because it is in the conditions of every batch.
 */
const maxInlineLength = 256;
const digestBytes = 16;

export type SettingsContext = Pick<EngineContext, 'settingTexts'> & { readonly state: RowReader };

/** Row of a bucket together with the texts of its settings. */
export type LoadedBucket = BucketRow & Bucket;

/**
 * Returns the texts of all settings. The row of a long text has a digest of the text in its key and never changes, so a
 * cached text is valid as long as the bucket's row contains this digest.
 * @returns undefined if a row is missing because the setting was changed after the bucket's row was read
 */
export async function loadSettings(
  context: SettingsContext,
  bucket: BucketRow,
): Promise<ReadonlyMap<BucketSetting, string> | undefined> {
  const settings = new Map<BucketSetting, string>();
  for (const [name, place] of bucket.settingPlaces) {
    const text = typeof place === 'string' ? place : await readText(context, bucket, { name, digest: place });
    if (text === undefined) return undefined;
    settings.set(name, text);
  }
  return settings;
}

async function readText(
  context: SettingsContext,
  bucket: BucketRow,
  setting: { readonly name: BucketSetting; readonly digest: Uint8Array },
): Promise<string | undefined> {
  const key = settingKey(bucket.id, setting);
  // The key contains a digest of the text, so a cached text is never outdated.
  const name = Buffer.from(key).toString('latin1');
  const known = context.settingTexts.get(name);
  if (known !== undefined) return known;
  const bytes = await context.state.get('settings', key);
  if (bytes === undefined) return undefined;
  const text = Buffer.from(bytes).toString('utf8');
  context.settingTexts.set(name, text);
  return text;
}

/**
 * Result of a settings change: where the bucket's texts are stored now, and the operations on the rows of long texts.
 */
export interface SettingsChange {
  readonly places: ReadonlyMap<BucketSetting, SettingPlace>;
  readonly operations: readonly Operation[];
}

/**
 * Returns the changes to the bucket's row and the rows of long texts.
 * @param changes the new text of each changed setting, or undefined to delete it; other settings stay as they are
 */
export function changeSettings(
  bucket: Pick<BucketRow, 'id' | 'settingPlaces'>,
  changes: Iterable<readonly [BucketSetting, string | undefined]>,
): SettingsChange {
  const places = new Map(bucket.settingPlaces);
  const operations: Operation[] = [];
  for (const [name, text] of changes) {
    const before = places.get(name);
    const after = text === undefined ? undefined : placeOf(text);
    if (before instanceof Uint8Array && !sameDigest(before, after)) {
      operations.push({
        type: 'delete',
        table: 'settings',
        key: settingKey(bucket.id, { name, digest: before }),
      });
    }
    if (text === undefined || after === undefined) {
      places.delete(name);
      continue;
    }
    places.set(name, after);
    if (typeof after === 'string') continue;
    const key = settingKey(bucket.id, { name, digest: after });
    operations.push({ type: 'put', table: 'settings', key, value: Buffer.from(text, 'utf8') });
  }
  return { places, operations };
}

function placeOf(text: string): SettingPlace {
  if (text.length <= maxInlineLength) return text;
  return new Uint8Array(createHash('sha256').update(text, 'utf8').digest().subarray(0, digestBytes));
}

function sameDigest(digest: Uint8Array, place: SettingPlace | undefined): boolean {
  return place instanceof Uint8Array && Buffer.compare(digest, place) === 0;
}
