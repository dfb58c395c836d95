/** Finds what a change of the dialect does to the things that a store has. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { widenedWarning } from '../../auth/policy/anonymous_only.ts';
import type { Bucket } from '../../backend/backend.ts';
import type { LoadedBucket } from '../../backend/engine/bucket_settings.ts';
import type { EngineContext } from '../../backend/engine/context.ts';
import { findBucket } from '../../backend/engine/read_bucket.ts';
import { keyOfOrdered, orderedPrefix } from '../../backend/engine/rows/row_keys.ts';
import { decodeUpload } from '../../backend/engine/rows/upload_rows.ts';
import { decodeVersion } from '../../backend/engine/rows/version_row.ts';
import { hasAllArrived } from '../../backend/migration/control.ts';
import type { GlobalState, Table } from '../../backend/state/global_state.ts';
import { stateKey } from '../../backend/state/keys.ts';
import { scanPages, type Row } from '../../backend/state/state_rows.ts';
import { dialects, type Dialect, type DialectName } from '../../base/dialect/dialect.ts';
import { ownText } from '../../base/files/text_file.ts';
import type { DirectoryView } from '../../iam/store/directory.ts';
import { allDocuments } from '../../iam/store/documents.ts';
import { usersBesideLdap } from '../../iam/users/beside_ldap.ts';
import { decodeAcl, isOwnersAlone, isPublicAcl } from '../../s3/access/acl.ts';
import { hasAcls } from '../../s3/access/bucket_access.ts';
import { effectKind, type Effect } from './shapes.ts';
import { policyChanges } from '../../auth/policy/minio/changes.ts';
import { staleUploads } from '../../backend/engine/lifecycle/stale_uploads.ts';
import { isMinioKey } from '../../s3/dialect/key_names.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';

const maxExamples = 50;
const rowsPerPage = 1000;
/** After this time, only the first page of each bucket's rows is read. */
const searchMs = 30_000;

export interface Store {
  readonly engine: EngineContext;
  /** Database of the users. On the filesystem backend, it is not the engine's. */
  readonly state: GlobalState;
  /** Needed if the store can have `[ldap]`. */
  readonly directory?: DirectoryView;
}

/** Returns the effects, the gravest first. The store must have the other dialect. */
export function findEffects(
  store: Store,
  { to, signal }: { readonly to: DialectName; readonly signal: AbortSignal },
): Promise<Effect[]> {
  return new Search(store, { to: dialects[to], signal }).run();
}

class Search {
  readonly #store: Store;
  readonly #to: Dialect;
  readonly #signal: AbortSignal;
  readonly #endMs: number;
  readonly #found = new Map<string, Pick<Effect, 'kind' | 'what'> & { count: number; examples: string[] }>();

  constructor(store: Store, { to, signal }: { readonly to: Dialect; readonly signal: AbortSignal }) {
    this.#store = store;
    this.#to = to;
    this.#signal = signal;
    this.#endMs = store.engine.monotonicMs() + searchMs;
  }

  async run(): Promise<Effect[]> {
    const { engine, state, directory } = this.#store;
    if (directory !== undefined) await this.#checkNames(directory);
    if (this.#to.staleUploads) await this.#findStaleUploads();
    for await (const document of allDocuments(state))
      if (document.kind === 'identity') await this.#checkPolicy(document);
    for await (const name of engine.state.listKeys('buckets', new Uint8Array())) {
      const bucket = (await findBucket(engine, ownText(name)))?.row;
      if (bucket === undefined) continue;
      await this.#checkSettings(bucket);
      await this.#checkUploads(bucket);
      await this.#checkObjects(bucket);
    }
    const found = [...this.#found.values()];
    return effectKind.options.flatMap((kind) => found.filter((effect) => effect.kind === kind));
  }

  async #checkNames(directory: DirectoryView): Promise<void> {
    const { nameless, reserving } = await usersBesideLdap(directory);
    const [kind, verb] = this.#to.policyMeaning
      ? (['closes', 'lose'] as const)
      : (['opens', 'gain'] as const);
    for (const name of nameless)
      this.#add([kind, `users beside LDAP who may ${verb} the folders of their names`], name);
    for (const name of reserving)
      this.#add([kind, `users whose namesakes in LDAP, if any, may ${verb} folders by ldap:username`], name);
  }

  async #findStaleUploads(): Promise<void> {
    const { engine } = this.#store;
    const keep = async (): Promise<boolean> => {
      this.#signal.throwIfAborted();
      if (engine.monotonicMs() <= this.#endMs) return true;
      this.#add(['unchecked', 'uploads that may be aborted too'], 'there are too many to look at all');
      return false;
    };
    for await (const { bucket, key, sizeBytes } of staleUploads(engine, keep))
      this.#add(
        ['deletes', 'unfinished uploads that will be aborted'],
        `${bucket}/${key}, ${readableBytes(sizeBytes)}`,
      );
  }

  async #checkPolicy({
    source,
    text,
    bucket,
  }: {
    source: string;
    text: string;
    bucket?: string;
  }): Promise<void> {
    // Thousands of policies must not keep requests waiting.
    await nextTurn(undefined, { signal: this.#signal });
    for (const line of policyChanges(text, { bucket, target: this.#to })) {
      const kind = (['opens', 'closes'] as const).find((word) => line.startsWith(`${word}: `));
      const what = { opens: 'rights that policies add', closes: 'rights that policies take away' };
      if (kind === undefined) this.#add(['changes', 'policies to read again'], `${source}: ${line}`);
      else this.#add([kind, what[kind]], source + line.slice(kind.length));
    }
  }

  async #checkSettings(bucket: LoadedBucket): Promise<void> {
    const { name, settings, owner } = bucket;
    const text = settings.get('policy');
    if (text !== undefined)
      await this.#checkPolicy({ source: `the policy of bucket '${name}'`, bucket: name, text });
    if (bucket.hasForeignIds === true && widenedWarning(text ?? '') !== undefined)
      this.#add(
        [
          'unchecked',
          "buckets whose policy may allow more than in MinIO, in both dialects; see 's3d admin access check'",
        ],
        name,
      );
    if (hasAcls(bucket)) this.#checkAcl({ acl: settings.get('acl'), owner }, { things: 'buckets', name });
    if (settings.has('migration') && !(await hasAllArrived(this.#store.engine.state, bucket)))
      this.#add(['unchecked', 'buckets with objects that a migration may not have copied yet'], name);
  }

  async #checkUploads(bucket: Bucket): Promise<void> {
    for await (const { key, value } of this.#rows(bucket, ['multipart', orderedPrefix(bucket.name, '')])) {
      const name = `${bucket.name}/${keyOfOrdered(bucket.name, key)}`;
      if (hasAcls(bucket)) this.#checkAcl(decodeUpload(value), { things: 'unfinished uploads', name });
    }
  }

  async #checkObjects(bucket: Bucket): Promise<void> {
    let last: string | undefined;
    for await (const row of this.#rows(bucket, ['versions', orderedPrefix(bucket.name, '')])) {
      const version = decodeVersion(row.value);
      if (version.deleteMarker === true) continue;
      const key = keyOfOrdered(bucket.name, row.key);
      if (key !== last) this.#checkKey(bucket, key);
      last = key;
      if (hasAcls(bucket))
        this.#checkAcl(version, { things: 'objects or versions', name: `${bucket.name}/${key}` });
    }
    // A bucket that serves a directory has an index of the keys that are no file names.
    const index = stateKey('tree:hidden:', `${bucket.name}\0`);
    for await (const { key } of this.#rows(bucket, ['state', index]))
      this.#checkKey(bucket, ownText(key.subarray(index.length)));
  }

  #checkKey({ name }: Bucket, key: string): void {
    if (this.#to.keyNames && !isMinioKey(key))
      this.#add(
        ['changes', 'objects that stay reachable, although new keys like theirs are shortened or refused'],
        `${name}/${key}`,
      );
  }

  #checkAcl(
    { acl, owner }: Pick<Bucket, 'owner'> & { readonly acl?: string | undefined },
    { things, name }: { readonly things: string; readonly name: string },
  ): void {
    if (acl === undefined) return;
    const grants = decodeAcl(acl, owner.id);
    if (isOwnersAlone(grants, owner.id)) return;
    const whose = `${things} whose ACL for ${isPublicAcl(grants) ? 'everybody' : 'others than the owner'}`;
    this.#add(
      this.#to.idleAcls ? ['closes', `${whose} stops counting`] : ['opens', `${whose} begins to count`],
      name,
    );
  }

  async *#rows({ name }: Bucket, [table, prefix]: readonly [Table, Uint8Array]): AsyncGenerator<Row> {
    const { state, monotonicMs } = this.#store.engine;
    let isLate = false;
    for await (const { items } of scanPages(state, { table, prefix, limit: rowsPerPage })) {
      this.#signal.throwIfAborted();
      if (isLate) {
        this.#add(
          ['unchecked', 'buckets that are too large to search for all such keys, ACLs and uploads'],
          name,
        );
        return;
      }
      yield* items;
      isLate = monotonicMs() > this.#endMs;
    }
  }

  #add([kind, what]: readonly [Effect['kind'], string], example: string): void {
    const effect = this.#found.get(what) ?? { kind, what, count: 0, examples: [] };
    this.#found.set(what, effect);
    if (++effect.count <= maxExamples) effect.examples.push(example);
  }
}
