import type { ReplicaId, Status } from '../raft/types.ts';
import { allowsCopies, termOf, type RowChanges } from '../tables/row_changes.ts';

/**
 * One replica's part in deciding whether the threads of its process may use their copies of rows. They may while the leader
 * and all other members run in this process, because then no write is visible before it was counted. No other leader
 * can be elected without a vote from here, and whoever reaches a higher term forbids copies first.
 */
export class CopyPermit {
  readonly #changes: RowChanges;
  /** Must be called when the replica fails, and before it is closed. Its directory may then be opened in another process. */
  readonly leave: () => void;
  /** Term in which this replica has allowed copies, until it forbids them. */
  #allowedInTerm: number | undefined;

  constructor(changes: RowChanges, id: ReplicaId) {
    this.#changes = changes;
    this.leave = changes.addReplica(id);
  }

  /** Must be called after each change of the status, before the replica sends a message. */
  follow(
    { role, term, configuration }: Pick<Status, 'role' | 'term' | 'configuration'>,
    { refusesReads } = { refusesReads: false },
  ): void {
    const changes = this.#changes;
    if (term > termOf(changes.epoch)) changes.forbidCopies(term);
    // The epoch is read before the replicas, so that none can leave unnoticed.
    const { epoch } = changes;
    const isHere = (id: ReplicaId): boolean => changes.hasReplica(id);
    const { voters, learners } = configuration;
    if (role === 'leader' && !refusesReads && voters.every(isHere) && learners.every(isHere)) {
      this.#allowedInTerm = term;
      if (term === termOf(epoch)) changes.allowCopies(epoch);
    } else if (this.#allowedInTerm !== undefined) {
      if (allowsCopies(epoch)) changes.forbidCopies(this.#allowedInTerm);
      this.#allowedInTerm = undefined;
    }
  }
}
