import { isUtf8 } from 'node:buffer';
import { readWhole } from '../../base/bytes/read_whole.ts';
import { tempFolder } from '../../base/files/temp_folder.ts';
import { CodecFactory } from '../distributed/erasure/codec_factory.ts';
import type { RemoteBucket } from '../remotes/remote.ts';
import { BucketSettings, decodeVersioned } from './bucket_settings.ts';
import { DiskBucket, type OnDamage, type ReadHead } from './disk_bucket.ts';
import { StaticKey } from './encryption.ts';
import { asUnreadable, damaged, MinioDisksError, refusal, UnreadableError } from './errors.ts';
import { Hashes } from './hashes.ts';
import type { DiskName, SendToHost } from './host_calls.ts';
import { fromBytes, KeySpace, toBytes } from './key_space.ts';
import { isBucketName } from './paths.ts';
import { readLayout, severalHostsAdvice, type Layout } from './layout.ts';
import { bytesOf, fieldsOf, listOf } from './message_pack.ts';
import { Peekers } from './peekers.ts';
import { StoredObject, type ObjectTools } from './stored_object.ts';
import { Survey, type BucketSurvey } from './survey.ts';
import { walkKeys } from './walk.ts';

const systemBucket = '.minio.sys';
const maxSystemObjectBytes = 64 * 1024 ** 2;

export interface MinioDisksOptions {
  /** The value of `MINIO_KMS_SECRET_KEY`: a name, a colon and the key in base64. */
  readonly kmsKey?: string | undefined;
  /** Folder in which the names of very large folders are sorted. Default: the temporary folder. */
  readonly scratch?: string | undefined;
  /** Number of names that are sorted without that folder. Default: 50,000. */
  readonly namesInMemory?: number;
  /** Number of folders that listings read on a disk before they start a thread for it. Default: 128. */
  readonly threadAfter?: number;
  /** Time after which a disk that doesn't answer counts as missing. Default: 30 seconds. */
  readonly timeoutMs?: number;
  /** Reaches the disks of other hosts. */
  readonly send?: SendToHost | undefined;
}

/**
 * The disks of a MinIO that isn't running, for reading. No file stays open on them, so there is nothing to close. Keep one
 * instance, because it has the caches. Methods throw `RemoteError`; for something that can't be read, an `UnreadableError`.
 */
export class MinioDisks {
  readonly deploymentId: string;
  /** Real paths of the disks that are used, after their host if that is another one. */
  readonly paths: readonly string[];
  /** Number of MinIO's disks that aren't among them. */
  readonly missingDisks: number;
  /** Why each of the given folders that aren't used is not. */
  readonly unused: readonly string[];
  /** Number of the disks of each erasure set, with the missing ones, by the set's ID. */
  readonly setSizes: ReadonlyMap<string, number>;
  readonly #space: KeySpace;
  readonly #tools: ObjectTools;

  private constructor(layout: Layout, { space, tools }: { space: KeySpace; tools: ObjectTools }) {
    const disks = layout.pools.flatMap(({ sets }) => sets.flatMap((set) => set.disks));
    this.deploymentId = layout.deploymentId;
    this.paths = disks.flatMap((disk) => disk?.root ?? []);
    this.missingDisks = disks.length - this.paths.length;
    this.unused = layout.unused;
    this.setSizes = new Map(space.sets.map((set) => [set.id, set.disks.length]));
    this.#space = space;
    this.#tools = tools;
  }

  /**
   * @param paths the folders that MinIO was given, in any order. Absent and blank ones count as missing disks.
   * @throws MinioDisksError
   */
  static async open(paths: readonly DiskName[], options: MinioDisksOptions = {}): Promise<MinioDisks> {
    const {
      kmsKey,
      scratch = tempFolder(),
      namesInMemory = 50_000,
      timeoutMs = 30_000,
      threadAfter = 128,
    } = options;
    const staticKey = new StaticKey(kmsKey);
    const peekers = new Peekers({ timeoutMs: timeoutMs / 3, threadAfter });
    const layout = await readLayout(paths, { timeoutMs, peekers, send: options.send });
    const [hashes, codecs] = await Promise.all([Hashes.load(), CodecFactory.open()]);
    const space = new KeySpace(layout, { hashes, scratch, namesInMemory });
    const disks = new MinioDisks(layout, { space, tools: { hashes, codecs, staticKey } });
    await disks.#checkPools({ pools: layout.pools.length, folders: paths.length });
    return disks;
  }

  /** A disk knows only its own pool, so the keys of another one would be missed in silence. */
  async #checkPools(given: { readonly pools: number; readonly folders: number }): Promise<void> {
    let commandLines: string[];
    try {
      const file = await this.readSystemObject('pool.bin');
      const pools = file === undefined ? [] : listOf(decodeVersioned(file, "MinIO's pools")['pls']);
      commandLines = pools.map((pool) => bytesOf(fieldsOf(pool)['cl']).toString());
    } catch (error) {
      // A single disk can't be one of several pools.
      if (this.paths.length + this.missingDisks === 1) return;
      const { message } = asUnreadable(error);
      throw new MinioDisksError(
        'TooFewDisks',
        `can't tell whether all of MinIO's pools are here: ${message}`,
      );
    }
    const started = `MinIO was started with ${JSON.stringify(commandLines.join(' '))}`;
    if (commandLines.length > given.pools) {
      const problem = `only ${given.pools} of its ${commandLines.length} pools are here`;
      throw new MinioDisksError('TooFewDisks', `${started}, but ${problem}. ${severalHostsAdvice}`);
    }
    const total = this.paths.length + this.missingDisks;
    if (given.folders < total && commandLines.some((line) => line.includes('://'))) {
      const problem = `only ${given.folders} of its ${total} disks were named (name an empty folder for a lost one)`;
      throw new MinioDisksError('TooFewDisks', `${started}, but ${problem}. ${severalHostsAdvice}`);
    }
  }

  async listBuckets(): Promise<string[]> {
    const buckets: string[] = [];
    for await (const entry of this.#space.names('', { first: '', among: this.#space.everywhere })) {
      const name = fromBytes(entry.name);
      if (isBucketName(name) && (await this.#space.hasBucket(name))) buckets.push(name);
    }
    await this.#space.confirm();
    return buckets;
  }

  /** Returns a bucket without reading anything. */
  bucket(name: string, readHead: ReadHead, onDamage?: OnDamage): RemoteBucket {
    if (!isBucketName(name)) throw noSuchBucket(name);
    return new DiskBucket(name, {
      space: this.#space,
      tools: this.#tools,
      readHead,
      onDamage,
      settings: (bucket) => this.settings(bucket),
      check: (bucket) => this.#check(bucket),
    });
  }

  /** Returns a bucket's settings, quota and time of creation. */
  async settings(bucket: string): Promise<BucketSettings> {
    await this.#check(bucket);
    return new BucketSettings(await this.readSystemObject(`buckets/${bucket}/.metadata.bin`));
  }

  /**
   * Returns one of MinIO's own objects, decrypted, or undefined if it doesn't exist.
   * @param key its path below `.minio.sys`, such as `config/iam/users/NAME/identity.json`
   */
  async readSystemObject(key: string): Promise<Buffer | undefined> {
    const [found] = (await this.#space.read(systemBucket, key)).versions;
    const object = found && new StoredObject(found, { bucket: systemBucket, key, tools: this.#tools });
    if (object === undefined || object.problem !== undefined) await this.#space.confirm();
    if (object?.problem !== undefined) throw object.problem;
    if (object === undefined || object.listed.deleteMarker) return undefined;
    const bytes = await readWhole(object.read({ offset: 0, lengthBytes: object.listed.sizeBytes }), {
      bytes: maxSystemObjectBytes,
      error: () => damaged(`${systemBucket}/${key} is larger than ${maxSystemObjectBytes} bytes`),
    });
    if (!key.startsWith('config/')) return bytes;
    try {
      const plain = this.#tools.staticKey.openConfig(bytes, key);
      if (key.endsWith('.json') && !isUtf8(plain))
        throw new UnreadableError(
          'unknown-format',
          'it is encrypted with the root password, as releases before 2021 did',
        );
      return plain;
    } catch (error) {
      const { reason, message } = asUnreadable(error);
      throw new UnreadableError(reason, `${systemBucket}/${key} can't be read: ${message}`);
    }
  }

  /** Yields the keys of MinIO's own objects that begin with a prefix such as `config/iam/`. It throws rather than skip one. */
  async *listSystemObjects(prefix: string): AsyncGenerator<string> {
    const walk = { bucket: systemBucket, prefix: toBytes(prefix), first: '', signal: undefined };
    for await (const {
      key,
      versions: [newest],
    } of walkKeys(this.#space, walk)) {
      if (newest?.doubt !== undefined) throw newest.doubt;
      if (newest?.version.kind !== 'marker') yield key;
    }
    await this.#space.confirm();
  }

  /** Reads the metadata of every key of some buckets, by default of all. */
  async survey(
    options: {
      readonly buckets?: readonly string[] | undefined;
      readonly signal?: AbortSignal | undefined;
      /** Receives the counts of each bucket at its beginning. They grow while it is read. */
      readonly onBucket?: (counts: BucketSurvey) => void;
    } = {},
  ): Promise<Pick<Survey, 'buckets' | 'unreadable' | 'parities' | 'bytesBySet'>> {
    const survey = new Survey();
    for (const name of options.buckets ?? (await this.listBuckets())) {
      const counts = { name, objects: 0, versions: 0, bytes: 0, unreadable: 0 };
      const report = (error: unknown): void => survey.report(counts, asUnreadable(error));
      survey.buckets.push(counts);
      options.onBucket?.(counts);
      await this.settings(name).catch(report);
      await survey
        .count(counts, { space: this.#space, tools: this.#tools, signal: options.signal })
        .catch(report);
      await this.#check(name);
    }
    return survey;
  }

  async #check(bucket: string): Promise<void> {
    const exists = isBucketName(bucket) && (await this.#space.hasBucket(bucket));
    await this.#space.confirm();
    if (!exists) throw noSuchBucket(bucket);
  }
}

function noSuchBucket(name: string): Error {
  return refusal([404, 'NoSuchBucket'], `there is no bucket ${JSON.stringify(name)}`);
}
