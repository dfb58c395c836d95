import { encodeConfiguration } from './configuration_codec.ts';
import { changed, isVoter, quorumSize, quorumValue } from './configuration.ts';
import { invariant } from './invariant.ts';
import type { RaftLog } from './log.ts';
import { Progress } from './progress.ts';
import { ReadRounds } from './read_index.ts';
import type { ConfirmedRead, PendingRead } from './read_index.ts';
import type { SafetyRules } from './rules.ts';
import type {
  Configuration,
  ConfigurationChange,
  ConfigurationRefusal,
  Entry,
  LogIndex,
  Message,
  ProgressStatus,
  ProposalRefusal,
  Proposed,
  ReplicaId,
  Term,
  TransferRefusal,
} from './types.ts';

/** Maximum number of entries in one append. */
export const MAX_APPEND_ENTRIES = 4096;

interface LeaderLimits {
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  readonly maxInflightMessages: number;
  readonly maxMessageBytes: number;
  readonly maxUncommittedBytes: number;
}

interface LeaderOptions {
  readonly id: ReplicaId;
  readonly term: Term;
  readonly log: RaftLog;
  readonly rules: SafetyRules;
  readonly limits: LeaderLimits;
  readonly send: (message: Message) => void;
}

type Of<Type extends Message['type']> = Extract<Message, { type: Type }>;

/** State that only a leader has, for one term (paper figure 2, "volatile state on leaders"). */
export class Leader {
  readonly #id: ReplicaId;
  readonly #term: Term;
  readonly #log: RaftLog;
  readonly #rules: SafetyRules;
  readonly #limits: LeaderLimits;
  readonly #send: (message: Message) => void;
  readonly #progress = new Map<ReplicaId, Progress>();
  readonly #reads: ReadRounds;
  /** Index of the first entry of this term. */
  readonly #firstIndex: LogIndex;
  #transferee: ReplicaId = 0n;
  #uncommittedBytes = 0;
  #heartbeatTicks = 0;
  #quorumTicks = 0;
  /** Whether a tick has passed since the last batch, so that a new commit index is sent even without entries. */
  #commitIsDue = false;
  /** Commit index at the last heartbeat. A learner must have these entries to be promoted. */
  #commitAtHeartbeat: LogIndex;

  /** Appends the term's no-op entry (thesis 6.4, paper 8). Committing it also commits all earlier entries. */
  constructor(options: LeaderOptions) {
    this.#id = options.id;
    this.#term = options.term;
    this.#log = options.log;
    this.#rules = options.rules;
    this.#limits = options.limits;
    this.#send = options.send;
    this.#reads = new ReadRounds({ rules: options.rules, timeoutTicks: 2 * options.limits.electionTicks });
    this.#commitAtHeartbeat = this.#log.commit;
    this.#firstIndex = this.#log.lastIndex + 1;
    this.#followConfiguration();
    this.#append('noop', new Uint8Array(0));
  }

  get transferee(): ReplicaId {
    return this.#transferee;
  }

  get #committedInTerm(): boolean {
    return this.#log.commit >= this.#firstIndex;
  }

  progressStatus(): ProgressStatus[] {
    return [...this.#progress.values()].map((progress) =>
      progress.id === this.#id
        ? {
            ...progress.status(),
            match: this.#ownMatch(),
            next: this.#log.lastIndex + 1,
            state: 'replicate',
            active: true,
            live: true,
          }
        : progress.status(),
    );
  }

  // --- Proposals

  propose(commands: readonly Uint8Array[]): Proposed | ProposalRefusal {
    invariant(commands.length > 0, 'a proposal has at least one command');
    if (this.#transferee !== 0n) return 'overloaded';
    const bytes = commands.reduce((sum, command) => sum + command.length, 0);
    if (this.#uncommittedBytes > 0 && this.#uncommittedBytes + bytes > this.#limits.maxUncommittedBytes) {
      return 'overloaded';
    }
    const index = this.#log.lastIndex + 1;
    for (const command of commands) this.#append('command', command);
    return { term: this.#term, index };
  }

  proposeConfiguration(change: ConfigurationChange): Proposed | ConfigurationRefusal {
    if (this.#transferee !== 0n) return 'transferring';
    const may = this.#rules.mayChangeConfiguration({
      committedInTerm: this.#committedInTerm,
      changeInFlight: this.#log.configurationIndex > this.#log.commit,
    });
    if (may !== 'yes') return may;
    const configuration = changed(this.#log.configuration, change);
    if (typeof configuration === 'string') return configuration;
    if (change.type === 'remove' && change.id === this.#id) return 'isLeader';
    if (change.type === 'promote' && !this.#hasCaughtUp(change.id)) return 'notCaughtUp';
    if (change.type === 'remove' && !this.#hasLiveQuorum(configuration)) return 'quorumAtRisk';
    if (change.type === 'promote' && !this.#survivesLossOfNewVoter(configuration)) return 'quorumAtRisk';
    const index = this.#append('config', encodeConfiguration(configuration));
    this.#followConfiguration();
    return { term: this.#term, index };
  }

  /** Whether the learner can be promoted. A new voter that lacks entries would delay commits (thesis 4.2.1). */
  #hasCaughtUp(id: ReplicaId): boolean {
    const progress = this.#progress.get(id);
    return progress?.state === 'replicate' && progress.active && progress.match >= this.#commitAtHeartbeat;
  }

  /**
   * Whether the live voters of the new configuration form a majority. If one voter is dead, removing a healthy one may
   * leave no majority, not even to undo the change.
   */
  #hasLiveQuorum(configuration: Configuration): boolean {
    return this.#live(configuration.voters) >= quorumSize(configuration);
  }

  /**
   * Whether a majority remains if the new voter dies at once. If another voter is already dead, none might remain, and
   * nothing could be committed again: the dead voter must be removed first. A cluster without dead voters may always
   * grow, also from one voter to two.
   */
  #survivesLossOfNewVoter(configuration: Configuration): boolean {
    const { voters } = this.#log.configuration;
    const live = this.#live(voters);
    return live === voters.length || live >= quorumSize(configuration);
  }

  /** Counts the live voters, including the leader itself. */
  #live(voters: readonly ReplicaId[]): number {
    return voters.filter((id) => id === this.#id || this.#progress.get(id)?.live === true).length;
  }

  #append(type: Entry['type'], data: Uint8Array): LogIndex {
    const index = this.#log.lastIndex + 1;
    this.#log.append({ term: this.#term, index, type, data });
    if (type === 'command') this.#uncommittedBytes += data.length;
    return index;
  }

  #followConfiguration(): void {
    const { voters, learners } = this.#log.configuration;
    for (const id of this.#progress.keys()) {
      if (!voters.includes(id) && !learners.includes(id)) this.#progress.delete(id);
    }
    for (const id of [...voters, ...learners]) {
      const learner = learners.includes(id);
      const known = this.#progress.get(id);
      if (known !== undefined) {
        known.learner = learner;
      } else {
        const next = this.#log.lastIndex + 1;
        this.#progress.set(id, new Progress(id, { next, learner, window: this.#limits.maxInflightMessages }));
      }
    }
    if (!isVoter(this.#log.configuration, this.#transferee)) this.#transferee = 0n;
  }

  // --- Replication

  /**
   * Adds messages to the batch being taken: a new read round and as many appends as each follower can accept. Returns
   * the reads that are confirmed now.
   */
  fill(): ConfirmedRead[] {
    if (this.#reads.hasWaiting && this.#rules.mayServeReads({ committedInTerm: this.#committedInTerm })) {
      this.#reads.begin(this.#log.commit);
      this.#broadcastHeartbeat();
    }
    for (const progress of this.#progress.values()) {
      if (progress.id !== this.#id) this.#sendAppends(progress);
    }
    this.#commitIsDue = false;
    return this.confirmedReads();
  }

  #sendAppends(progress: Progress): void {
    if (progress.nudge && progress.state === 'replicate') this.#sendAppend(progress);
    while (this.#wantsAppend(progress)) this.#sendAppend(progress);
  }

  #wantsAppend(progress: Progress): boolean {
    switch (progress.state) {
      case 'snapshot':
        return false;
      case 'probe':
        return !progress.waiting;
      case 'replicate':
        if (progress.windowFull) return false;
        if (progress.next <= this.#log.lastIndex) return true;
        // Followers need the commit index only to apply entries and to serve stale reads. Usually the next append or
        // read round carries it. If there is none within a tick, it is sent alone. Sending it at once would double the
        // number of messages while a single client writes.
        return this.#commitIsDue && progress.sentCommit < this.#log.commit;
    }
  }

  #sendAppend(progress: Progress): void {
    const log = this.#log;
    const prevIndex = progress.next - 1;
    const prevTerm = prevIndex < log.baseIndex ? undefined : log.termAt(prevIndex);
    if (prevTerm === undefined) {
      this.#sendSnapshot(progress);
      return;
    }
    const withheld = progress.windowFull || progress.next > log.lastIndex;
    const limit = { to: prevIndex + MAX_APPEND_ENTRIES, maxBytes: this.#limits.maxMessageBytes };
    const entries = withheld ? [] : log.slice(progress.next, limit);
    const commit = log.commit;
    this.#send({ ...this.#to(progress.id), type: 'append', prevIndex, prevTerm, entries, commit });
    progress.sent(prevIndex + entries.length, commit);
  }

  #sendSnapshot(progress: Progress): void {
    // The state machine only contains entries up to `applied`.
    const meta = this.#log.snapshotAt(Math.max(this.#log.applied, this.#log.baseIndex));
    this.#send({ ...this.#to(progress.id), type: 'snapshot', meta });
    progress.snapshot(meta.index);
  }

  appendReply(message: Of<'appendReply'>): void {
    const progress = this.#heardFrom(message.from);
    if (progress === undefined) return;
    if (!message.accepted) {
      this.#refused(progress, message);
      return;
    }
    invariant(
      message.index <= this.#log.lastIndex,
      `${message.from} acknowledges ${message.index}, beyond our log`,
    );
    const moved = progress.accepted(message.index);
    if (
      (progress.state === 'probe' && !progress.isFromBeforeSnapshot(message.index)) ||
      (progress.state === 'snapshot' && progress.match >= this.#log.baseIndex)
    ) {
      progress.replicate();
    }
    if (moved) {
      this.#advanceCommit();
      this.#continueTransfer();
    }
  }

  /**
   * Handles a rejected append. Skips whole terms to find where the logs meet (paper 5.3, "the protocol can be optimized
   * to reduce the number of rejected AppendEntries"). The follower's hint is its last entry whose term is at most
   * prevTerm. The logs cannot match above the leader's last entry whose term is at most the hint's term.
   */
  #refused(progress: Progress, message: Of<'appendReply'>): void {
    // The follower refused this append before it received the snapshot that it installs now.
    if (progress.installing) return;
    let hint = message.hintIndex;
    if (message.hintTerm > 0) hint = this.#log.lastAtMost(hint, message.hintTerm).index;
    progress.refused(message.index, hint);
  }

  /** Called when more of this replica's own log is durable. */
  persisted(): void {
    this.#advanceCommit();
  }

  #ownMatch(): LogIndex {
    return this.#rules.ownMatch({ durable: this.#log.durable, lastIndex: this.#log.lastIndex });
  }

  /** Commits what a majority has stored (paper 5.3, 5.4.2). */
  #advanceCommit(): void {
    const log = this.#log;
    const index = quorumValue(log.configuration, (id) =>
      id === this.#id ? this.#ownMatch() : (this.#progress.get(id)?.match ?? 0),
    );
    if (index <= log.commit || !this.#rules.countsForCommit(log.termAt(index) ?? 0, this.#term)) return;
    for (let at = Math.max(log.commit + 1, this.#firstIndex); at <= index; at++) {
      const entry = log.entryAt(at);
      if (entry?.type === 'command') this.#uncommittedBytes -= entry.data.length;
    }
    log.commitTo(index);
  }

  // --- Time

  /** @returns `quorumLost` if the leader must step down, and the reads that timed out. */
  tick(): { quorumLost: boolean; expired: PendingRead[] } {
    const expired = this.#reads.tick();
    this.#commitIsDue = true;
    this.#quorumTicks++;
    if (this.#quorumTicks >= this.#limits.electionTicks) {
      this.#quorumTicks = 0;
      // Thesis 3.10: give up a transfer that did not succeed within an election timeout.
      this.#transferee = 0n;
      if (!this.#heardQuorum()) return { quorumLost: true, expired };
    }
    this.#heartbeatTicks++;
    if (this.#heartbeatTicks >= this.#heartbeatInterval()) {
      this.#heartbeatTicks = 0;
      this.#commitAtHeartbeat = this.#log.commit;
      this.#broadcastHeartbeat();
    }
    return { quorumLost: false, expired };
  }

  /**
   * Returns the ticks between two heartbeats. They are twice as rare while every follower has all that the leader knows,
   * because then they only keep the followers from starting an election. That needs an election timeout in which two of
   * them can be lost.
   */
  #heartbeatInterval(): number {
    const { heartbeatTicks, electionTicks } = this.#limits;
    const isSafe = 5 * heartbeatTicks < electionTicks;
    return isSafe && this.#isQuiet() ? 2 * heartbeatTicks : heartbeatTicks;
  }

  #isQuiet(): boolean {
    const { lastIndex, commit } = this.#log;
    if (this.#transferee !== 0n || commit < lastIndex) return false;
    for (const { id, state, match, sentCommit } of this.#progress.values()) {
      if (id !== this.#id && (state !== 'replicate' || match < lastIndex || sentCommit < commit))
        return false;
    }
    return true;
  }

  /**
   * Checks whether a majority was heard from, and begins the next check-quorum round. A leader that is cut off from a
   * majority steps down, so that clients look for another one (thesis 6.2).
   */
  #heardQuorum(): boolean {
    const heard = quorumValue(this.#log.configuration, (id) =>
      id === this.#id || this.#progress.get(id)?.active === true ? 1 : 0,
    );
    for (const progress of this.#progress.values()) progress.beginRound();
    return heard === 1;
  }

  #broadcastHeartbeat(): void {
    for (const progress of this.#progress.values()) {
      if (progress.id === this.#id) continue;
      // Not beyond `match`: after it, the follower's log may differ from the leader's.
      const commit = Math.min(progress.match, this.#log.commit);
      this.#send({ ...this.#to(progress.id), type: 'heartbeat', commit, nonce: this.#reads.nonce });
      progress.sentCommit = Math.max(progress.sentCommit, commit);
    }
  }

  heartbeatReply(message: Of<'heartbeatReply'>): void {
    const progress = this.#heardFrom(message.from);
    if (progress === undefined) return;
    this.#reads.echo(message.from, message.nonce);
    if (progress.state === 'probe') progress.echoed(message.nonce);
    else if (progress.state === 'replicate' && progress.match < this.#log.lastIndex) progress.nudge = true;
    // Send `timeoutNow` again: the first one may have been lost.
    if (message.from === this.#transferee) this.#continueTransfer();
  }

  #heardFrom(id: ReplicaId): Progress | undefined {
    const progress = this.#progress.get(id);
    if (progress !== undefined) progress.active = true;
    return progress;
  }

  // --- Reads

  /** @returns false if too many reads wait. */
  read(read: PendingRead): boolean {
    return this.#reads.add(read);
  }

  confirmedReads(): ConfirmedRead[] {
    return this.#reads.confirmed(this.#log.configuration, this.#id);
  }

  abandonReads(): PendingRead[] {
    return this.#reads.abandon();
  }

  // --- Snapshots and links

  snapshotStatus(to: ReplicaId, outcome: 'sent' | 'failed'): void {
    const progress = this.#progress.get(to);
    if (progress?.state !== 'snapshot') return;
    if (outcome === 'sent') {
      progress.install(this.#reads.nextNonce());
      return;
    }
    progress.probe(progress.match + 1);
    // Wait for the next message from the follower, because an immediate retry would be a busy loop.
    progress.waiting = true;
  }

  unreachable(peer: ReplicaId): void {
    const progress = this.#progress.get(peer);
    if (progress?.state === 'replicate') {
      progress.probe(progress.match + 1);
      progress.waiting = true;
    }
  }

  // --- Transfer

  transfer(to: ReplicaId): 'started' | TransferRefusal {
    if (to === this.#id) return 'isSelf';
    if (!isVoter(this.#log.configuration, to)) return 'noSuchVoter';
    if (this.#transferee !== 0n) return this.#transferee === to ? 'started' : 'inProgress';
    this.#transferee = to;
    // Thesis 3.10: the transfer may take one election timeout, counted from now.
    this.#quorumTicks = 0;
    this.#continueTransfer();
    return 'started';
  }

  /**
   * Asks the live voter with the longest log to start an election, whether it has all entries or not.
   * @returns false if no other voter is live
   */
  appointSuccessor(): boolean {
    const live = [...this.#progress.values()].filter(
      ({ id, live, learner }) => id !== this.#id && live && !learner,
    );
    const [successor] = live.sort((a, b) => b.match - a.match);
    if (successor === undefined) return false;
    this.#send({ ...this.#to(successor.id), type: 'timeoutNow' });
    return true;
  }

  /** Sends `timeoutNow` once the target has the whole log, so that it can win the election (thesis 3.10). */
  #continueTransfer(): void {
    if (this.#transferee === 0n) return;
    if (this.#progress.get(this.#transferee)?.match !== this.#log.lastIndex) return;
    this.#send({ ...this.#to(this.#transferee), type: 'timeoutNow' });
  }

  #to(to: ReplicaId): { from: ReplicaId; to: ReplicaId; term: Term } {
    return { from: this.#id, to, term: this.#term };
  }
}
