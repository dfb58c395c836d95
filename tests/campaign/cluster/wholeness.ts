import { given } from '../../../base/given.ts';
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { EngineContentIndex } from '../../../backend/distributed/content_index.ts';
import { DistributedState } from '../../../backend/distributed/distributed_state.ts';
import { decodeLocator } from '../../../backend/distributed/locator.ts';
import { decodeMembers, membersKey, type Member } from '../../../backend/distributed/members/members.ts';
import { shardLength } from '../../../backend/distributed/stripes.ts';
import { decodeContent } from '../../../backend/engine/rows/content_row.ts';
import { contentIdOfDeleted, deletedPrefix } from '../../../backend/engine/rows/row_keys.ts';
import type { GlobalState } from '../../../backend/state/global_state.ts';
import { scanPages } from '../../../backend/state/state_rows.ts';
import { dialPeer, type DialedPeer } from '../../../transport/peer.ts';
import { ShardClient } from '../../../shards/shard_client.ts';
import type { Fleet } from './fleet.ts';

/** One at a time, the round trips for a few thousand contents take minutes on a busy machine. */
const contentsAtOnce = 32;

/** Differences between the metadata and the shards on all nodes. */
export interface Findings {
  readonly contents: number;
  readonly shards: number;
  /** Shards that the metadata names and that are missing or damaged. */
  readonly missing: readonly string[];
  /** Shards that no metadata names. */
  readonly orphans: readonly string[];
  /** Shards of live content that the metadata places on no member. */
  readonly misplaced: readonly string[];
  /** Number of the missing shards whose node answered with an error or not at all. */
  readonly unanswered: number;
  /** For each content with the usual code that isn't deleted, the node of each shard that is really there. */
  readonly holders: readonly (readonly number[])[];
}

/**
 * Compares the metadata with the content of all nodes, shard by shard. It uses its own method instead of the cluster's.
 */
export class Wholeness {
  readonly #state: DistributedState;
  readonly #fleet: Fleet;
  readonly #peers = new Map<string, DialedPeer>();

  private constructor(fleet: Fleet, state: DistributedState) {
    this.#fleet = fleet;
    this.#state = state;
  }

  static async open(fleet: Fleet): Promise<Wholeness> {
    return new Wholeness(fleet, new DistributedState(await fleet.database()));
  }

  async members(): Promise<readonly Member[]> {
    const row = await this.#state.get('state', membersKey);
    return row === undefined ? [] : decodeMembers(row).members;
  }

  /** Returns the leases on partitions of a job, each as its key and the gateway that holds it. */
  async partitionLeases(job: string): Promise<{ readonly key: string; readonly gateway: number }[]> {
    const prefix = Buffer.from(`partition-lease/${job}/`);
    const { items } = await this.#state.scan({ table: 'state', prefix, limit: 100 });
    return items.map(({ key, value }) => ({
      key: Buffer.from(key).toString(),
      gateway: Number(/gateway-(\d+) /.exec(Buffer.from(value).toString('latin1'))?.[1]),
    }));
  }

  /**
   * Compares everything once.
   * @param options `readAll` reads every shard to its end, which reveals damage; the nodes in `without` count as lost
   */
  async look(options: {
    readonly readAll: boolean;
    readonly without?: readonly number[];
  }): Promise<Findings> {
    const members = (await this.members()).filter(
      ({ id, state }) => state !== 'removed' && options.without?.includes(id) !== true,
    );
    const clients = new Map(members.map((member) => [member.id, this.#client(member)]));
    const named = new Set<string>();
    const missing: string[] = [];
    const suspects: { contentId: Uint8Array; locator: Uint8Array; lacks: string[]; nodes: number[] }[] = [];
    const holders: number[][] = [];
    // Transitions write a stronger code, also while the workload is paused, so their content is left out.
    const hold = (locator: Uint8Array, nodes: number[]): void => {
      if (decodeLocator(locator).data === this.#fleet.code.data) holders.push(nodes);
    };
    let contents = 0;
    const misplaced: string[] = [];
    let unanswered = 0;
    const index = new EngineContentIndex(this.#state);
    let startAfter: Uint8Array | undefined;
    do {
      const page = await index.list({ startAfter, limit: 500 });
      await mapConcurrently(
        page.contents,
        options.readAll ? 4 : contentsAtOnce,
        async ({ contentId, locator }) => {
          const content = decodeLocator(locator);
          if (content.sizeBytes === 0) return;
          contents += 1;
          const name = Buffer.from(contentId).toString('hex');
          content.placement.forEach((node, i) => named.add(`${node ?? '-'} ${name}/${i}`));
          // Deleted content isn't moved. Garbage collection may have removed it since the page was read.
          if ((await index.find(contentId)) === undefined) return;
          const found = await Promise.all(
            content.placement.map(async (node, i) => {
              const client = node === null ? undefined : clients.get(node);
              if (client === undefined) {
                misplaced.push(`${name}/${i} on node ${node ?? '-'}`);
                return false;
              }
              const shard = { contentId, index: i };
              return isThere(client, shard, { ...options, sizeBytes: shardLength(content) });
            }),
          );
          unanswered += found.filter((there) => there === undefined).length;
          const lacks = found.flatMap((there, i) =>
            there === true ? [] : [`${name}/${i} on node ${content.placement[i] ?? '-'}`],
          );
          const nodes = content.placement.flatMap((node, i) =>
            node !== null && found[i] === true ? [node] : [],
          );
          if (lacks.length > 0) suspects.push({ contentId, locator, lacks, nodes });
          else hold(locator, nodes);
        },
      );
      startAfter = page.next;
    } while (startAfter !== undefined);
    for (const { lacks, locator, nodes } of await stillLive(this.#state, suspects)) {
      missing.push(...lacks);
      hold(locator, nodes);
    }
    const { orphans, shards } = await this.#orphans(members, named);
    return { contents, shards, missing, orphans, misplaced, unanswered, holders };
  }

  async close(): Promise<void> {
    for (const peer of this.#peers.values()) await peer.close();
    await this.#state.close();
  }

  async #orphans(
    members: readonly Member[],
    named: ReadonlySet<string>,
  ): Promise<{ readonly orphans: string[]; readonly shards: number }> {
    const orphans: string[] = [];
    let shards = 0;
    for (const member of members) {
      const client = this.#client(member);
      let startAfter: { contentId: Uint8Array; index: number } | undefined;
      for (;;) {
        const page = await client.scan({ limit: 5000, ...given({ startAfter }) });
        for (const shard of page) {
          shards += 1;
          const name = `${member.id} ${Buffer.from(shard.contentId).toString('hex')}/${shard.index}`;
          if (!named.has(name)) orphans.push(`${name} epoch ${shard.epoch}`);
        }
        const last = page.at(-1);
        if (last === undefined) break;
        startAfter = { contentId: last.contentId, index: last.index };
      }
    }
    return { orphans, shards };
  }

  #client(member: Member): ShardClient {
    const address = `${member.id} ${member.host}:${member.port}`;
    let peer = this.#peers.get(address);
    if (peer === undefined) {
      peer = dialPeer({
        driver: 'auto',
        host: member.host,
        port: member.port,
        peer: `node-${member.id}`,
        self: 'gateway',
        clusterId: this.#fleet.cluster.id,
        secret: this.#fleet.cluster.secret,
        tls: { ca: this.#fleet.ca },
      });
      this.#peers.set(address, peer);
    }
    return new ShardClient(peer, { deadlineMs: 30_000 });
  }
}

/** Leaves out content that was deleted or moved since it was listed, because its shards may be gone for that reason. */
export async function stillLive<Content extends { contentId: Uint8Array; locator: Uint8Array }>(
  state: GlobalState,
  contents: readonly Content[],
): Promise<Content[]> {
  if (contents.length === 0) return [];
  // A part's row is removed before that of its object, so the objects are read first.
  const deleted = await partsOfDeleted(state);
  const index = new EngineContentIndex(state);
  const found = await mapConcurrently(contents, contentsAtOnce, async (content) => {
    if (deleted.has(Buffer.from(content.contentId).toString('hex'))) return [];
    const now = await index.find(content.contentId);
    return now !== undefined && Buffer.compare(now, content.locator) === 0 ? [content] : [];
  });
  return found.flat();
}

/** Only the object is marked as deleted. Garbage collection removes the shards of its parts before their rows. */
async function partsOfDeleted(state: GlobalState): Promise<Set<string>> {
  const parts = new Set<string>();
  for await (const { items } of scanPages(state, { table: 'objects', prefix: deletedPrefix(), limit: 500 })) {
    const objects = items.flatMap(({ key }) => contentIdOfDeleted(key) ?? []);
    for (const row of await mapConcurrently(objects, contentsAtOnce, (id) => state.get('objects', id)))
      for (const { contentId } of (row && decodeContent(row).parts) ?? [])
        parts.add(Buffer.from(contentId).toString('hex'));
  }
  return parts;
}

/** Returns undefined if the node answers with an error or not at all. */
async function isThere(
  client: ShardClient,
  shard: { readonly contentId: Uint8Array; readonly index: number },
  expected: { readonly sizeBytes: number; readonly readAll: boolean },
): Promise<boolean | undefined> {
  try {
    if (!expected.readAll) return (await client.stat(shard))?.sizeBytes === expected.sizeBytes;
    const { stat, body } = await client.get(shard);
    let sizeBytes = 0;
    for await (const piece of body) sizeBytes += piece.byteLength;
    return stat.sizeBytes === expected.sizeBytes && sizeBytes === expected.sizeBytes;
  } catch {
    // The shard is missing, damaged or unreachable. The next check shows whether this lasts.
    return undefined;
  }
}
