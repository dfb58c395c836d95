import { describe, expect, it } from 'vitest';
import { LogClock } from './log_clock.ts';
import { agreedTimeMs, decodeReading, encodeReading, type ClockReading } from './machine_clock.ts';

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
const yearMs = 365 * dayMs;
const startMs = Date.UTC(2027, 0, 1);

/** Replicas with clocks that a test can change, and one common log. */
class Cluster {
  logTimeMs = 0;
  #monotonicMs = 0;
  readonly #wallsMs: number[];
  readonly replicas: readonly LogClock[];

  /** @param machines name of each replica's machine; null if it does not answer questions for its clock */
  constructor(machines: readonly (string | null)[]) {
    this.#wallsMs = machines.map(() => startMs);
    this.replicas = machines.map(
      (_, i) =>
        new LogClock({
          logTimeMs: () => this.logTimeMs,
          wall: () => this.#wall(i),
          monotonic: () => this.#monotonicMs,
          readClocks: async () => machines.map((machine, at) => this.#reading(machine, at)),
        }),
    );
  }

  step(replica: number, byMs: number): void {
    this.#wallsMs[replica] = (this.#wallsMs[replica] ?? 0) + byMs;
  }

  /** Lets time pass while `leader` timestamps a command every ten seconds. */
  async lead(leader: number, forMs: number, { isRead = false } = {}): Promise<void> {
    for (let passedMs = 0; passedMs < forMs; passedMs += 10_000) {
      this.#monotonicMs += 10_000;
      if (isRead) this.#replica(leader).nowMs();
      this.logTimeMs = Math.max(this.logTimeMs, this.#replica(leader).stampMs());
      await new Promise(setImmediate);
    }
  }

  /** Returns how far log time has advanced since the start. */
  sinceStartMs(): number {
    return this.logTimeMs - startMs;
  }

  #wall(i: number): number {
    return (this.#wallsMs[i] ?? 0) + this.#monotonicMs;
  }

  #reading(machine: string | null, i: number): ClockReading | undefined {
    return machine === null ? undefined : { machine, wallMs: this.#wall(i) };
  }

  #replica(i: number): LogClock {
    const replica = this.replicas[i];
    if (replica === undefined) throw new Error(`there is no replica ${i}`);
    return replica;
  }
}

describe('log time', () => {
  it('begins with the wall clock, but not before this program was written', async () => {
    const cluster = new Cluster(['a', 'b', 'c']);
    await cluster.lead(0, 10_000);
    expect(cluster.sinceStartMs()).toBe(10_000);
    await cluster.lead(0, 10_000);
    expect(cluster.sinceStartMs()).toBe(20_000);
    const early = new Cluster(['a']);
    early.step(0, -startMs);
    await early.lead(0, 10_000);
    expect(early.logTimeMs).toBe(Date.UTC(2026, 0, 1));
  });

  it.each([9 * yearMs, -40 * yearMs, hourMs])(
    'goes on as before when the clock of a leader or a follower steps by %d ms',
    async (byMs) => {
      const cluster = new Cluster(['a', 'b', 'c']);
      await cluster.lead(0, hourMs);
      cluster.step(0, byMs);
      await cluster.lead(0, hourMs);
      expect(cluster.sinceStartMs()).toBe(2 * hourMs);
      // Another replica leads, and then again the one with the wrong clock.
      await cluster.lead(1, hourMs);
      await cluster.lead(0, hourMs);
      expect(cluster.sinceStartMs()).toBe(4 * hourMs);
    },
  );

  it('makes up for time switched off when most clocks say so, a bounded part at a time', async () => {
    const cluster = new Cluster(['a', 'b', 'c']);
    await cluster.lead(0, hourMs);
    // Simulate that all machines were off for a day and one clock lost its time.
    for (const i of [0, 1]) cluster.step(i, dayMs);
    cluster.step(2, -yearMs);
    await cluster.lead(1, 60_000);
    const goneMs = cluster.sinceStartMs() - hourMs;
    expect(goneMs).toBeGreaterThan(5 * 60_000);
    expect(goneMs).toBeLessThan(16 * 60_000);
    await cluster.lead(1, 2 * hourMs);
    expect(cluster.sinceStartMs()).toBe(3 * hourMs + dayMs + 60_000);
  });

  it('follows no clock while most of them can not be read', async () => {
    const cluster = new Cluster(['a', null, null]);
    await cluster.lead(0, hourMs);
    const beforeMs = cluster.sinceStartMs();
    cluster.step(0, yearMs);
    await cluster.lead(0, hourMs);
    expect(cluster.sinceStartMs()).toBe(beforeMs + hourMs);
  });

  it.each([false, true])(
    'follows the clock of a lone machine by an hour in 32; read between writes: %s',
    async (isRead) => {
      const cluster = new Cluster(['a', 'a', 'a']);
      await cluster.lead(0, hourMs);
      for (const i of [0, 1, 2]) cluster.step(i, yearMs);
      await cluster.lead(0, 32 * hourMs, { isRead });
      const gainedMs = cluster.sinceStartMs() - 33 * hourMs;
      expect(gainedMs).toBeGreaterThan(0.99 * hourMs);
      expect(gainedMs).toBeLessThanOrEqual(hourMs);
    },
  );
});

describe('agreedTimeMs', () => {
  const on = (machine: string, wallMs: number): ClockReading => ({ machine, wallMs });
  it('is what most machines have reached', () => {
    expect(agreedTimeMs([on('a', 9), on('b', 2), on('c', 3)])).toBe(3);
    expect(agreedTimeMs([on('a', 9), on('b', 2)])).toBe(2);
    expect(agreedTimeMs([on('a', 9), on('a', 9), on('b', 2)])).toBe(2);
    expect(agreedTimeMs([on('a', 9), on('b', 8), undefined])).toBe(8);
    expect(agreedTimeMs([on('a', 9), undefined, undefined])).toBeUndefined();
    expect(agreedTimeMs([on('a', 9), undefined])).toBeUndefined();
    expect(agreedTimeMs([on('a', 9), on('a', 9)])).toBe('one machine');
  });

  it('reads clocks as they travel', () => {
    expect(decodeReading(encodeReading(on('a', 1234.5)))).toEqual(on('a', 1234));
    expect(decodeReading(encodeReading(on('a', -5)))).toEqual(on('a', 0));
  });
});
