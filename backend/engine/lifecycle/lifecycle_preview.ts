import type { Row } from '../../state/state_rows.ts';
import { decodeRecord, encodeRecord } from '../../../base/bytes/cbor_record.ts';
import { given } from '../../../base/given.ts';
import type { LifecycleEffect, LifecyclePreview, LifecyclePreviewRequest } from '../../backend.ts';
import {
  abortsUpload,
  mostKept,
  prefixesOf,
  transitionOf,
  type ClassKinds,
  type RuleTime,
} from '../../lifecycle/due.ts';
import type { LoadedBucket } from '../bucket_settings.ts';
import { refuse, type EngineContext } from '../context.ts';
import { readBucket } from '../read_bucket.ts';
import { keyOfOrdered, orderedPrefix, versionsOfKey } from '../rows/row_keys.ts';
import { decodeUpload } from '../rows/upload_rows.ts';
import { decodeVersion, type VersionRow } from '../rows/version_row.ts';
import { isLocked } from '../versions/object_lock.ts';
import { existingObject } from '../versions/targets.ts';
import { NULL_VERSION, versioningOfKey } from '../versions/versioning.ts';
import { checkTransitions, resolveAliases } from '../buckets/check_transitions.ts';
import {
  actionIn,
  classesFor,
  KeyEvaluation,
  ruledVersion,
  ruleTime,
  staysInPlace,
  type Evaluated,
  type Place,
} from './lifecycle_evaluation.ts';
import { startsWith } from '../../../s3db/key_bytes.ts';
import { minimumSizeOf, onlyAborts, withMinimumSize } from '../../lifecycle/rules.ts';

const maxExamples = 5;
const maxScans = 20;
/** Length of the rules, as JSON, above which a step reads fewer rows: it compares each row with all rules without a pause. */
const fullPageRulesLength = 20_000;
const markerVersion = 1;

/** Position of a preview. The client keeps it, so any gateway can take the next step. */
interface Marker {
  /** Index of the range of rows: the versions below each prefix of the rules, then the uploads. */
  readonly range: number;
  readonly after?: Uint8Array | undefined;
  /** State of the object key at `after`, which may have more versions. */
  readonly evaluated?: Evaluated | undefined;
  /** Whether that key gets a delete marker that replaces its `null` version. */
  readonly replacesNull?: boolean | undefined;
}

/**
 * Takes one step of finding what a pass of the lifecycle job would do now with these rules. It changes nothing.
 * @throws BackendError NoSuchBucket; InvalidArgument for a wrong marker; what the permission checks throw
 */
export async function previewLifecycle(
  context: EngineContext,
  request: LifecyclePreviewRequest,
  options: { readonly debugDayMs: number | undefined; readonly rowsPerPage: number },
): Promise<LifecyclePreview> {
  const { row: bucket } = await readBucket(context, request);
  const minimumSize = minimumSizeOf(bucket.settings.get('lifecycle'));
  const rules = withMinimumSize(await resolveAliases(context, request.rules), minimumSize);
  const now = ruleTime(context, options.debugDayMs);
  // Everything would count as young, and the answer would promise that nothing is deleted.
  if (now.storeMs === -Infinity) refuse('ServiceUnavailable', "The store's time isn't known yet.");
  const ranges = [
    ...prefixesOf(rules.filter((rule) => !onlyAborts(rule))).map(
      (prefix) => ({ table: 'versions', prefix: orderedPrefix(bucket.name, prefix) }) as const,
    ),
    ...prefixesOf(rules.filter((rule) => rule.abortDays !== undefined)).map(
      (prefix) => ({ table: 'multipart', prefix: orderedPrefix(bucket.name, prefix) }) as const,
    ),
  ];
  const limit = Math.ceil(
    options.rowsPerPage * Math.min(1, fullPageRulesLength / JSON.stringify(rules).length),
  );
  await checkTransitions(context, rules);
  const { kinds } = await classesFor(context, rules);
  const tally = new Tally(context, { request: { ...request, rules }, bucket, now, kinds });
  let marker = request.marker === undefined ? { range: 0 } : decodeMarker(request.marker, ranges);
  for (let scans = 0; scans < maxScans && tally.examined < limit; scans++) {
    const range = ranges[marker.range];
    if (range === undefined) break;
    const page = await context.state.scan({
      ...range,
      limit,
      ...given({ startAfter: marker.after }),
    });
    const rows: Row[] = [...page.items];
    const last = page.next === undefined ? undefined : rows.at(-1)?.key;
    if (last !== undefined && range.table === 'versions') {
      // The newest version of a key is evaluated by whether it has an older one.
      const prefix = versionsOfKey(bucket.name, keyOfOrdered(bucket.name, last));
      rows.push(
        ...(await context.state.scan({ table: 'versions', prefix, startAfter: last, limit: 1 })).items,
      );
    }
    const state = range.table === 'versions' ? tally.versions(rows, marker) : tally.uploads(rows);
    marker =
      page.next === undefined
        ? { range: marker.range + 1 }
        : { range: marker.range, after: rows.at(-1)?.key ?? page.next, ...state };
  }
  const next = marker.range < ranges.length ? encodeMarker(marker) : undefined;
  return { examined: tally.examined, effects: tally.effects, next };
}

interface TallyOptions {
  readonly request: LifecyclePreviewRequest;
  readonly bucket: LoadedBucket;
  readonly now: RuleTime;
  readonly kinds: ClassKinds;
}

type KeyState = Pick<Marker, 'evaluated' | 'replacesNull'>;

/** Adds up the effects of rules on rows. */
class Tally {
  examined = 0;
  readonly effects: LifecyclePreview['effects'] = {
    deleted: { count: 0, bytes: 0, examples: [] },
    hidden: { count: 0, bytes: 0, examples: [] },
    markers: { count: 0, bytes: 0, examples: [] },
    uploads: { count: 0, bytes: 0, examples: [] },
    moved: { count: 0, bytes: 0, examples: [] },
    locked: { count: 0, bytes: 0, examples: [] },
  };
  readonly #context: EngineContext;
  readonly #options: TallyOptions;

  constructor(context: EngineContext, options: TallyOptions) {
    this.#context = context;
    this.#options = options;
  }

  uploads(rows: readonly Row[]): KeyState {
    const { request, bucket, now } = this.#options;
    this.examined += rows.length;
    for (const { key: rowKey, value } of rows) {
      const key = keyOfOrdered(bucket.name, rowKey);
      const { initiatedMs, storedMs, bucketId } = decodeUpload(value);
      this.#checkBucket(bucketId);
      if (abortsUpload(request.rules, { key, mtimeMs: initiatedMs, storedMs }, now))
        this.#add('uploads', key, 0);
    }
    return {};
  }

  /** Returns the state of the last object key. */
  versions(rows: readonly Row[], from: Marker): KeyState {
    const { name } = this.#options.bucket;
    const continued = from.after === undefined ? undefined : keyOfOrdered(name, from.after);
    let state: KeyState = {};
    this.examined += rows.length;
    for (const [key, stack] of Map.groupBy(rows, (row) => keyOfOrdered(name, row.key))) {
      state = this.#stack(key, stack, key === continued ? from : {});
    }
    return state;
  }

  #stack(key: string, rows: readonly Row[], from: KeyState): KeyState {
    const { request, bucket, now } = this.#options;
    const readsTags = request.rules.some(
      ({ enabled, filter }) => enabled && filter.tags !== undefined && key.startsWith(filter.prefix ?? ''),
    );
    let replacesNull = from.replacesNull === true;
    let nullVersion: VersionRow | undefined;
    const dueOf = ({ row }: { readonly row: VersionRow }, { position }: Place): VersionRow | undefined => {
      const ruled = ruledVersion(key, row, position);
      const action = actionIn(bucket, request.rules, ruled, now);
      if (
        staysInPlace(this.#context, { action, row }) &&
        transitionOf(request.rules, ruled, this.#options) !== undefined
      )
        this.#add('moved', key, row.sizeBytes);
      if (action === undefined) {
        if (row.versionId === NULL_VERSION) nullVersion = row;
        return undefined;
      }
      // Unless versioning is enabled, a delete marker takes the place of the `null` version.
      const isEnabled = versioningOfKey(bucket, key) === 'Enabled';
      if (action === 'hide' && (isEnabled || row.versionId !== NULL_VERSION)) {
        replacesNull = !isEnabled;
        this.#add('hidden', key, row.sizeBytes);
      } else this.#remove(key, row);
      return row;
    };
    const evaluation = new KeyEvaluation(key, {
      mostKept: mostKept(request.rules),
      after: from.evaluated,
      actionOf: (version) => actionIn(bucket, request.rules, version, now),
      dueOf,
    });
    for (const { key: rowKey, value } of rows) {
      const row = decodeVersion(value);
      this.#checkBucket(row.bucketId);
      if (readsTags && row.deleteMarker !== true)
        request.authorizeTags({ key, versionId: row.versionId })(bucket, existingObject(key, row));
      evaluation.take({ key: rowKey, bytes: value, row });
    }
    evaluation.end();
    if (replacesNull && nullVersion !== undefined) this.#remove(key, nullVersion);
    return { evaluated: evaluation.evaluated, replacesNull };
  }

  #remove(key: string, row: VersionRow): void {
    if (isLocked(this.#context, row)) this.#add('locked', key, row.sizeBytes);
    else this.#add(row.deleteMarker === true ? 'markers' : 'deleted', key, row.sizeBytes);
  }

  #add(effect: LifecycleEffect, key: string, sizeBytes: number): void {
    const sum = this.effects[effect];
    sum.count += 1;
    sum.bytes += sizeBytes;
    if (sum.examples.length < maxExamples && sum.examples.at(-1) !== key) sum.examples.push(key);
  }

  /** Refuses rows of a newer bucket with the same name, for which the caller's rights weren't checked. */
  #checkBucket(id: Uint8Array): void {
    if (Buffer.compare(id, this.#options.bucket.id) !== 0)
      refuse('SlowDown', 'The bucket was replaced. Please try again.');
  }
}

function encodeMarker({ range, after, evaluated, replacesNull }: Marker): string {
  const fields = {
    range,
    after,
    ...evaluated?.oldest,
    kept: evaluated?.kept,
    isPurged: evaluated?.isPurged === true ? 1 : undefined,
    replacesNull: replacesNull === true ? 1 : 0,
  };
  return Buffer.from(encodeRecord(markerVersion, given(fields))).toString('base64url');
}

function decodeMarker(text: string, ranges: readonly { readonly prefix: Uint8Array }[]): Marker {
  try {
    const fields = decodeRecord(Buffer.from(text, 'base64url'), { kind: 'marker', newest: markerVersion });
    const range = fields.integer('range');
    const after = fields.optionalBytes('after');
    const mtimeMs = fields.optionalInteger('mtimeMs');
    const evaluated =
      mtimeMs === undefined
        ? undefined
        : {
            oldest: { mtimeMs, storedMs: fields.optionalInteger('storedMs') },
            kept: fields.integer('kept'),
            isPurged: fields.has('isPurged'),
          };
    const prefix = ranges[range]?.prefix;
    if (prefix !== undefined && startsWith(after ?? prefix, prefix))
      return { range, after, evaluated, replacesNull: fields.integer('replacesNull') === 1 };
  } catch {
    // Text that can't be decoded is refused like any other wrong marker.
  }
  return refuse('InvalidArgument', 'The marker is not one of a previous step with these rules.');
}
