import { readFile, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { isOther, knownFolder } from '../../base/files/covered_folder.ts';
import { replaceFile } from '../../base/files/durable_files.ts';
import { PinnedFolder } from '../../base/files/pinned_folder.ts';
import type { Logger } from '../../base/logger.ts';
import { PeerMemory, type KnownPosition } from '../raft/peer_memory.ts';
import type { RetainedLog } from '../raft/reconcile.ts';
import type { Entry, Message, ReplicaId } from '../raft/types.ts';
import { checksum } from './replica_identity.ts';
import { TermHistory, type RecordedRun } from './term_history.ts';
import { hasCode, unlessMissing } from '../../base/system_errors.ts';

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

interface Contents {
  readonly positions: readonly (readonly [ReplicaId, KnownPosition])[];
  readonly terms: readonly RecordedRun[];
}

/**
 * Stores on disk what a replica needs to judge a peer that returns: the votes and acknowledgements that it got, and the
 * terms that it has committed. The file is saved with a delay, so a crash loses the last seconds. The replica also works
 * without it, so errors on reading or writing it are not fatal.
 */
export class PeerMemoryFile {
  readonly memory: PeerMemory;
  readonly terms: TermHistory;
  readonly #path: string;
  readonly #logger: Pick<Logger, 'warn'>;
  #beforeSave: (() => Promise<void>) | undefined;
  #changed = false;
  #savedMs = 0;
  #saving: Promise<void> | undefined;
  /** Whether the last save failed. Only the first of several failures is logged. */
  #isFailing = false;

  private constructor(path: string, { positions, terms }: Contents, logger: Pick<Logger, 'warn'>) {
    this.#path = path;
    this.memory = new PeerMemory(positions);
    this.terms = new TermHistory(terms);
    this.#logger = logger;
  }

  /** Reads the file. A save fails if `beforeSave` rejects. */
  static async open(
    directory: string,
    logger: Pick<Logger, 'warn'>,
    { beforeSave }: { readonly beforeSave?: () => Promise<void> } = {},
  ): Promise<PeerMemoryFile> {
    const path = join(directory, fileName);
    let contents: Contents = { positions: [], terms: [] };
    try {
      contents = parse(await readFile(path, 'utf8'));
    } catch (error) {
      if (!hasCode(error, 'ENOENT')) {
        logger.warn(
          { path, error: String(error) },
          'cannot read the record of what the other replicas promised',
        );
      }
    }
    const file = new PeerMemoryFile(path, contents, logger);
    const known = await unlessMissing(knownFolder(directory));
    file.#beforeSave = async () => {
      await beforeSave?.();
      // The replica on that disk must keep its own file.
      if (known !== undefined && isOther(known, await stat(directory)))
        throw new Error(`another disk was mounted at ${directory}`);
    };
    return file;
  }

  observe(message: Message): void {
    if (this.memory.observe(message)) this.#changed = true;
  }

  /** Makes the terms fit the log with which the replica starts. See `TermHistory.align`. */
  alignTerms(log: RetainedLog, commit: number): void {
    this.terms.align(log, commit);
    this.#changed = true;
  }

  observeCommitted(entries: readonly Entry[]): void {
    if (this.terms.observe(entries)) this.#changed = true;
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
      const content = serialize({ positions: this.memory.entries(), terms: this.terms.runs });
      // What is mounted after the check must not get the file either.
      await using pinned = await PinnedFolder.open(dirname(this.#path));
      await this.#beforeSave?.();
      const path = pinned.pathOf(this.#path);
      await replaceFile(path, { temporary: `${path}.tmp`, content });
      this.#isFailing = false;
    } catch (error) {
      this.#changed = true;
      if (!this.#isFailing) {
        this.#logger.warn(
          { path: this.#path, error: String(error) },
          'cannot save the record of what the other replicas promised',
        );
      }
      this.#isFailing = true;
    }
    this.#savedMs = performance.now();
  }
}

function serialize({ positions, terms }: Contents): string {
  const peers = positions.map(([replicaId, { term, vote, index }]): PositionJson => {
    return { replicaId: replicaId.toString(), term, vote: vote.toString(), index };
  });
  const body = JSON.stringify({ format, peers, terms });
  return `${body}\n${checksum(body)}\n`;
}

/**
 * Parses the output of `serialize`.
 * @throws Error if the text is anything else
 */
function parse(text: string): Contents {
  const [body = '', sum] = text.split('\n');
  if (sum !== checksum(body)) throw new Error('the checksum does not match');
  const json = JSON.parse(body) as {
    readonly format: number;
    readonly peers: readonly PositionJson[];
    readonly terms?: readonly RecordedRun[];
  };
  if (json.format !== format) throw new Error(`format ${json.format} is not supported by this version`);
  const positions = json.peers.map(
    ({ replicaId, term, vote, index }) => [BigInt(replicaId), { term, vote: BigInt(vote), index }] as const,
  );
  return { positions, terms: json.terms ?? [] };
}
