import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { replaceFile } from '../../base/files/durable_files.ts';
import type { Logger } from '../../base/logger.ts';
import { PeerMemory, type KnownPosition } from '../raft/peer_memory.ts';
import type { Message, ReplicaId } from '../raft/types.ts';
import { checksum } from './replica_identity.ts';
import { hasCode } from '../../base/system_errors.ts';

const fileName = 'peers.json';
const format = 1;
/**
 * Minimum interval between two saves, because the remembered positions of the peers change with every write to the
 * database.
 */
const saveEveryMs = 2000;

interface PositionJson {
  readonly replicaId: string;
  readonly term: number;
  readonly vote: string;
  readonly index: number;
}

/**
 * Stores on disk which votes and acknowledgements a replica got from its peers, so that they survive a restart of all
 * replicas. The file is saved with a delay, so a crash loses the last seconds. The replica also works without it, so
 * errors on reading or writing it are not fatal.
 */
export class PeerMemoryFile {
  readonly memory: PeerMemory;
  readonly #path: string;
  readonly #logger: Pick<Logger, 'warn'>;
  #beforeSave: (() => Promise<void>) | undefined;
  #changed = false;
  #savedMs = 0;
  #saving: Promise<void> | undefined;
  /** Whether the last save failed. Only the first of several failures is logged. */
  #isFailing = false;

  private constructor(path: string, memory: PeerMemory, logger: Pick<Logger, 'warn'>) {
    this.#path = path;
    this.memory = memory;
    this.#logger = logger;
  }

  /** Reads the file. A save fails if `beforeSave` rejects. */
  static async open(
    directory: string,
    logger: Pick<Logger, 'warn'>,
    { beforeSave }: { readonly beforeSave?: () => Promise<void> } = {},
  ): Promise<PeerMemoryFile> {
    const path = join(directory, fileName);
    let positions: [ReplicaId, KnownPosition][] = [];
    try {
      positions = parse(await readFile(path, 'utf8'));
    } catch (error) {
      if (!hasCode(error, 'ENOENT')) {
        logger.warn(
          { path, error: String(error) },
          'cannot read the record of what the other replicas promised',
        );
      }
    }
    const file = new PeerMemoryFile(path, new PeerMemory(positions), logger);
    file.#beforeSave = beforeSave;
    return file;
  }

  observe(message: Message): void {
    if (this.memory.observe(message)) this.#changed = true;
  }

  /**
   * Saves changes in the background, unless a save is running or was just done.
   * @param isKept whether a replica ID is still relevant
   */
  saveNowAndThen(isKept: (id: ReplicaId) => boolean): void {
    if (!this.#changed || this.#saving !== undefined || performance.now() < this.#savedMs + saveEveryMs)
      return;
    this.memory.keepOnly(isKept);
    this.#saving = this.#save().finally(() => (this.#saving = undefined));
  }

  async close(): Promise<void> {
    await this.#saving;
    if (this.#changed) await this.#save();
  }

  /** Saves the file. Never rejects. */
  async #save(): Promise<void> {
    this.#changed = false;
    try {
      const content = serialize(this.memory.entries());
      await this.#beforeSave?.();
      await replaceFile(this.#path, { temporary: `${this.#path}.tmp`, content });
      this.#isFailing = false;
    } catch (error) {
      this.#changed = true;
      if (!this.#isFailing) {
        this.#logger.warn(
          { error: String(error) },
          'cannot save the record of what the other replicas promised',
        );
      }
      this.#isFailing = true;
    }
    this.#savedMs = performance.now();
  }
}

function serialize(positions: readonly (readonly [ReplicaId, KnownPosition])[]): string {
  const peers = positions.map(([replicaId, { term, vote, index }]): PositionJson => {
    return { replicaId: replicaId.toString(), term, vote: vote.toString(), index };
  });
  const body = JSON.stringify({ format, peers });
  return `${body}\n${checksum(body)}\n`;
}

/**
 * Parses the output of `serialize`.
 * @throws Error if the text is anything else
 */
function parse(text: string): [ReplicaId, KnownPosition][] {
  const [body = '', sum] = text.split('\n');
  if (sum !== checksum(body)) throw new Error('the checksum does not match');
  const json = JSON.parse(body) as { readonly format: number; readonly peers: readonly PositionJson[] };
  if (json.format !== format) throw new Error(`format ${json.format} is not supported by this version`);
  return json.peers.map(({ replicaId, term, vote, index }) => [
    BigInt(replicaId),
    { term, vote: BigInt(vote), index },
  ]);
}
