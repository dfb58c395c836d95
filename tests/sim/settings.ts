import { Random } from './random.ts';

/** All settings that a seed determines. Times are in microseconds of simulated time. Chances are for each occasion. */
export interface Settings {
  readonly seed: number;
  /** Number of voters at the start. */
  readonly size: number;
  readonly events: number;
  readonly tick: number;
  /** Maximum relative error of a replica's clock. Each clock gets a value in [-clockSkew, clockSkew]. */
  readonly clockSkew: number;
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  readonly maxInflightMessages: number;
  readonly maxMessageBytes: number;
  readonly maxUncommittedBytes: number;
  /** Maximum number of log writes at the same time. */
  readonly maxWrites: number;
  /**
   * Number of applied entries that the log keeps. A follower that needs older ones gets a snapshot. Some runs of a
   * replica keep none, others keep more.
   */
  readonly retainedEntries: number;
  readonly network: {
    readonly delay: number;
    readonly loss: number;
    readonly duplication: number;
    /** Chance that a message takes ten times as long, so that others overtake it. */
    readonly straggling: number;
    /**
     * Chance that an append arrives without its last entries or without any. Another correct leader could have sent it
     * like that.
     */
    readonly splitting: number;
    /** Whether every message is encoded and decoded as for the real network. */
    readonly encoded: boolean;
    readonly snapshotChunkLoss: number;
  };
  readonly disk: {
    readonly syncDelay: number;
    readonly applyDelay: number;
    /** Additional time that the installation of a snapshot takes, with the real driver. */
    readonly installDelay: number;
    /** Chance that a sync takes a hundred times as long. */
    readonly stall: number;
    /** Chance that a sync fails. The replica then stops, and unsynced data may be lost. */
    readonly failure: number;
    /**
     * Chance that a sync never ends, with the real driver. This affects at most a minority, and stays so until the
     * replica crashes.
     */
    readonly hang: number;
    /** Chance that the disk is full after a sync, with the real log, until the replica has stopped. */
    readonly full: number;
  };
  /** Mean time between two faults of a kind in the whole cluster; 0 for never. */
  readonly faults: {
    readonly crash: number;
    readonly pause: number;
    readonly partition: number;
    readonly clog: number;
    /**
     * Permanently loses or damages a replica's disk. A new replica takes its place. This affects at most a minority.
     */
    readonly destruction: number;
    /** Replaces a replica's disk by an older copy. This affects at most a minority. */
    readonly olderCopy: number;
    readonly membership: number;
    /** A host takes a turn at moving replicas. No operator changes the membership then. */
    readonly moves: number;
    readonly transfer: number;
    /** Chance that a new leader soon crashes or loses its connections. */
    readonly newLeader: number;
    /** Duration of a partition, pause, crash or clog. */
    readonly duration: number;
  };
  readonly workload: {
    readonly clients: number;
    readonly groups: number;
    readonly thinkTime: number;
    readonly deadline: number;
    readonly reads: number;
    readonly conditional: number;
    readonly valueBytes: number;
    /** Chance that an answer to a client is lost. */
    readonly answerLoss: number;
  };
}

export type Overrides = {
  readonly [Key in keyof Settings]?: Settings[Key] extends object ? Partial<Settings[Key]> : Settings[Key];
};

/** Draws this setting from a separate generator, so that seeds without this fault run as before the fault was added. */
function drawOlderCopy(seed: number): number {
  const random = new Random(seed + 2 ** 41);
  return random.chance(0.25) ? random.between(500, 4000) * 1000 : 0;
}

/** Like `drawOlderCopy`. */
function drawHang(seed: number): number {
  const random = new Random(seed + 2 ** 42);
  return random.chance(0.25) ? random.float() * 0.002 : 0;
}

/** Like `drawOlderCopy`. */
function drawFull(seed: number): number {
  const random = new Random(seed + 2 ** 43);
  return random.chance(0.25) ? random.float() * 0.005 : 0;
}

/** Like `drawOlderCopy`. */
function drawInstallDelay(seed: number): number {
  const random = new Random(seed + 2 ** 44);
  return random.chance(0.25) ? random.between(10, 500) * 1000 : 0;
}

/** Like `drawOlderCopy`. */
function drawMoves(seed: number): number {
  const random = new Random(seed + 2 ** 47);
  return random.chance(0.2) ? random.between(10, 40) * 1000 : 0;
}

/**
 * Draws the settings of a seed. Some seeds lack some kinds of faults, so that the effects of the others aren't
 * disturbed.
 */
export function drawSettings(seed: number, overrides: Overrides = {}): Settings {
  const random = new Random(seed);
  const sometimes = (probability: number, value: () => number): number => {
    const drawn = value();
    return random.chance(probability) ? drawn : 0;
  };
  const ms = 1000;
  const tick = random.between(5, 20) * ms;
  const heartbeatTicks = random.between(1, 3);
  const drawn: Settings = {
    seed,
    size: random.pick([3, 3, 3, 5, 5, 7]),
    events: 20_000,
    tick,
    clockSkew: sometimes(0.5, () => random.float() * 0.3),
    electionTicks: heartbeatTicks * random.between(3, 6) + 1,
    heartbeatTicks,
    maxInflightMessages: random.pick([1, 2, 8, 64]),
    maxMessageBytes: random.pick([64, 256, 4096]),
    maxUncommittedBytes: random.pick([256, 4096, 65_536]),
    maxWrites: random.pick([1, 2, 4]),
    retainedEntries: random.pick([0, 5, 20, 200]),
    network: {
      delay: random.between(1, 10) * ms * random.pick([0.2, 1, 1]),
      loss: sometimes(0.7, () => random.float() * 0.15),
      duplication: sometimes(0.5, () => random.float() * 0.1),
      straggling: sometimes(0.5, () => random.float() * 0.1),
      splitting: sometimes(0.3, () => random.float() * 0.2),
      encoded: random.chance(0.2),
      snapshotChunkLoss: sometimes(0.5, () => random.float() * 0.3),
    },
    disk: {
      syncDelay: random.pick([0.1, 1, 5]) * ms,
      applyDelay: random.pick([0.1, 1, 5]) * ms,
      stall: sometimes(0.3, () => random.float() * 0.02),
      failure: sometimes(0.3, () => random.float() * 0.003),
      hang: drawHang(seed),
      full: drawFull(seed),
      installDelay: drawInstallDelay(seed),
    },
    faults: {
      crash: sometimes(0.7, () => random.between(500, 5000) * ms),
      pause: sometimes(0.4, () => random.between(500, 5000) * ms),
      partition: sometimes(0.7, () => random.between(500, 4000) * ms),
      clog: sometimes(0.4, () => random.between(500, 4000) * ms),
      destruction: sometimes(0.4, () => random.between(2000, 10_000) * ms),
      olderCopy: drawOlderCopy(seed),
      membership: sometimes(0.5, () => random.between(300, 3000) * ms),
      moves: drawMoves(seed),
      transfer: sometimes(0.4, () => random.between(500, 3000) * ms),
      newLeader: sometimes(0.3, () => random.float() * 0.7),
      duration: random.between(100, 2000) * ms,
    },
    workload: {
      clients: random.between(2, 8),
      groups: random.pick([2, 4, 8]),
      thinkTime: random.pick([1, 10, 50]) * ms,
      deadline: random.between(500, 2000) * ms,
      reads: 0.2 + random.float() * 0.5,
      conditional: random.float() * 0.5,
      valueBytes: random.pick([0, 0, 50, 200]),
      answerLoss: sometimes(0.5, () => random.float() * 0.1),
    },
  };
  return {
    ...drawn,
    ...overrides,
    network: { ...drawn.network, ...overrides.network },
    disk: { ...drawn.disk, ...overrides.disk },
    faults: { ...drawn.faults, ...overrides.faults },
    workload: { ...drawn.workload, ...overrides.workload },
  };
}
