import { setImmediate as nextTurn } from 'node:timers/promises';
import { readWhole } from '../../../base/bytes/read_whole.ts';
import { hasCode } from '../../../base/system_errors.ts';
import { ArchiveDamagedError, ArchiveUnavailableError } from '../../../s3db/backup/archive/archive_store.ts';
import type { ContentId } from '../../data_store.ts';
import type { CodecFactory } from '../erasure/codec_factory.ts';
import { blockLength, shardLength, stripeBytes } from '../stripes.ts';
import { withDeadline, type Deadline } from '../waiting.ts';
import { subsets } from '../wrong_shards/candidates.ts';
import { countDistinct, type FileShards } from './archive_shards.ts';
import { factsOf } from './file_id.ts';
import { FileSeal, labelBytes, type FileLabel } from './sealed_file.ts';

interface FileReaderOptions {
  readonly secret: Uint8Array;
  readonly codecs: CodecFactory;
  readonly deadline: Deadline;
  /** Called if a file was read although some shard had wrong bytes with a right CRC. */
  readonly onWrongShard?: (id: ContentId) => void;
}

interface Reading<T> {
  /** Name of the file in messages. */
  readonly name: string;
  /** Number of bytes to read from the file's start. */
  readonly lengthBytes: number;
  /** Returns undefined for wrong bytes. */
  readonly open: (seal: FileSeal, bytes: Uint8Array) => T | undefined;
}

type Shard = FileShards['shards'][number];
type Fetched = Shard & { readonly bytes: Buffer };
type Failed = Shard & { readonly error: unknown };

/** Number of sets of K shards that are tried with each further shard. It covers all of them up to RS(12,4). */
const maxAttempts = 2000;

/**
 * Reads files from their shards, without the metadata. It asks for all shards at once and uses the first K that pass the
 * file's authentication, so neither a disk that hangs nor a wrong shard stops it.
 * Its methods throw ArchiveDamagedError, or ArchiveUnavailableError if nodes that didn't answer may have what is missing.
 */
export class FileReader {
  readonly #options: FileReaderOptions;

  constructor(options: FileReaderOptions) {
    this.#options = options;
  }

  label(file: FileShards): Promise<FileLabel> {
    const name = `the file from ${new Date(factsOf(file.contentId).writtenMs).toISOString()}`;
    return this.#read(file, { name, lengthBytes: labelBytes, open: (seal, bytes) => seal.openLabel(bytes) });
  }

  body(file: FileShards, name: string): Promise<Uint8Array> {
    const lengthBytes = factsOf(file.contentId).sizeBytes;
    return this.#read(file, { name, lengthBytes, open: (seal, bytes) => seal.openBody(bytes) });
  }

  async #read<T>({ contentId, shards }: FileShards, { name, lengthBytes, open }: Reading<T>): Promise<T> {
    const { data } = factsOf(contentId);
    const seal = new FileSeal(this.#options.secret, contentId);
    const fetched: Fetched[] = [];
    const silent: Failed[] = [];
    let hasWrongShard = false;
    for await (const last of byArrival(shards.map((shard) => this.#fetch(contentId, shard, lengthBytes)))) {
      if ('error' in last) {
        if (!hasCode(last.error, 'shard_not_found') && !hasCode(last.error, 'shard_damaged'))
          silent.push(last);
        continue;
      }
      // A second copy with the same bytes would only multiply the sets to try.
      if (fetched.some(({ index, bytes }) => index === last.index && bytes.equals(last.bytes))) continue;
      const fitting = fetched.filter(
        ({ index, bytes }) => index !== last.index && bytes.length === last.bytes.length,
      );
      for (const others of subsets(fitting, data - 1).take(maxAttempts)) {
        if (countDistinct(others) < others.length) continue;
        const opened = open(seal, this.#decode(contentId, [last, ...others], lengthBytes));
        if (opened !== undefined) {
          if (hasWrongShard) this.#options.onWrongShard?.(contentId);
          return opened;
        }
        hasWrongShard = true;
        await nextTurn();
      }
      fetched.push(last);
    }
    const what = `${name} of the archive on the disks`;
    if (silent.length > 0 && countDistinct([...fetched, ...silent]) >= data) {
      const nodes = silent.map(({ node }) => node.id).join(', ');
      throw new ArchiveUnavailableError(`${what} can't be read while these nodes don't answer: ${nodes}`, {
        cause: silent[0]?.error,
      });
    }
    throw new ArchiveDamagedError(
      hasWrongShard
        ? `${what} is damaged, or was written with another cluster.secret`
        : `${what} has ${countDistinct(fetched)} of the ${data} shards that it needs`,
    );
  }

  /** Reads as much of a shard as the first `mostBytes` of the file can need. */
  async #fetch(contentId: ContentId, shard: Shard, mostBytes: number): Promise<Fetched | Failed> {
    const { node, index, blockSizeBytes } = shard;
    const read = async (): Promise<Buffer> => {
      const lengthBytes = Math.min(mostBytes, shardLength({ ...factsOf(contentId), blockSizeBytes }));
      const { body } = await node.storage.get({ contentId, index }, { offset: 0, lengthBytes });
      const error = (): Error => new Error(`node ${node.id} sent more than ${lengthBytes} bytes`);
      return readWhole(body, { bytes: lengthBytes, error });
    };
    try {
      return { ...shard, bytes: await withDeadline(read(), this.#options.deadline) };
    } catch (error) {
      return { ...shard, error };
    }
  }

  /** Returns the first bytes of the file as these K shards give them. */
  #decode(contentId: ContentId, sources: readonly [Fetched, ...Fetched[]], lengthBytes: number): Buffer {
    const [{ blockSizeBytes }] = sources;
    const geometry = { ...factsOf(contentId), blockSizeBytes };
    const codec = this.#options.codecs.codec(geometry);
    const blocks: Uint8Array[] = [];
    for (let stripe = 0; stripe * stripeBytes(geometry) < lengthBytes; stripe++) {
      const from = stripe * blockSizeBytes;
      const blockBytes = Math.min(blockLength(geometry, stripe), lengthBytes);
      const present = Array.from<Uint8Array[] | undefined>({ length: codec.data + codec.parity });
      for (const { index, bytes } of sources) present[index] = [bytes.subarray(from, from + blockBytes)];
      const own = present.slice(0, codec.data);
      const wanted = [...own.keys()].filter((index) => own[index] === undefined);
      const rebuilt =
        wanted.length === 0 ? [] : codec.reconstruct(present, { wanted, lengthBytes: blockBytes });
      blocks.push(...own.flatMap((pieces) => pieces ?? rebuilt.splice(0, 1)));
    }
    return Buffer.concat(blocks, lengthBytes);
  }
}

/** Yields the values of promises that never reject, in the order in which they resolve. */
async function* byArrival<T>(promises: readonly Promise<T>[]): AsyncGenerator<T> {
  const pending = new Map(promises.map((promise, at) => [at, promise.then((value) => ({ at, value }))]));
  while (pending.size > 0) {
    const { at, value } = await Promise.race(pending.values());
    pending.delete(at);
    yield value;
  }
}
