import type { Peer } from '../../transport/transport.ts';
import type { ReplicaId, Status } from '../raft/types.ts';
import { peerSpace } from './disk_call.ts';

/**
 * The leader's view of the followers' disks. A follower must store whatever the leader accepts, and stops when it can't.
 * So the leader keeps the reserve of the followers that it needs for a majority: without them, not even deletions work.
 */
export class FollowerSpace {
  readonly #peerOf: (id: ReplicaId) => Peer | undefined;
  #isMajorityFull = false;
  #askedAtIndex = -1;
  #asking: Promise<void> | undefined;

  constructor(peerOf: (id: ReplicaId) => Peer | undefined) {
    this.#peerOf = peerOf;
  }

  /** Whether no majority is left without the followers that are below their reserve. */
  get isMajorityFull(): boolean {
    return this.#isMajorityFull;
  }

  /** Asks the followers in the background, unless they had room and nothing was written since. */
  maintain(status: Status): void {
    if (status.role !== 'leader') this.#isMajorityFull = false;
    else if (this.#isMajorityFull || status.applied !== this.#askedAtIndex)
      this.#asking ??= this.#ask(status).finally(() => (this.#asking = undefined));
  }

  async #ask({ id, applied, configuration: { voters } }: Status): Promise<void> {
    this.#askedAtIndex = applied;
    const peers = voters.filter((voter) => voter !== id).map(this.#peerOf);
    const reachable = peers.filter((peer) => peer !== undefined && peer.state !== 'down');
    const spaces = await Promise.all(reachable.map(peerSpace));
    const full = spaces.filter((space) => space !== undefined && space.freeBytes < space.reserveBytes).length;
    this.#isMajorityFull = full > 0 && 1 + reachable.length - full <= voters.length / 2;
  }
}
