import { setTimeout as sleep } from 'node:timers/promises';
import type { Finished } from '../../harness/run_s3d.ts';
import type { Random } from '../../sim/random.ts';
import type { Machine } from './machine.ts';
import type { Site } from './site.ts';

const moments = ['start', 'command', 'service'] as const;
/** A replica waits ten seconds for one that is missing. A start that takes much longer waits for the operator. */
const replicaWaitMs = 11_000;

const waitsForOperator = /\bwait(?:s|ing)\b.*\b(?:mount|host)|\bmount.*\bwait(?:s|ing)\b/;

interface Line {
  readonly machine: Machine;
  readonly words: readonly string[];
}

/** Starts servers and runs commands, and ends some of them by `kill -9` on their way. */
export class Killer {
  kills = 0;
  readonly #site: Site;
  readonly #random: Random;
  readonly #log: (line: string) => void;
  #armed = new Set<(typeof moments)[number]>();
  /** Duration of the last start, by which kills fall into the work on a slow machine too. */
  #lastStartMs = 10_000;

  constructor(scene: { readonly site: Site; readonly log: (line: string) => void }, random: Random) {
    this.#site = scene.site;
    this.#log = scene.log;
    this.#random = random;
  }

  /** Chooses the kills of the next event: during a start or while the store mends itself, and perhaps in a command. */
  arm(): void {
    this.#armed = new Set([this.#random.pick(['start', 'service'] as const)]);
    if (this.#random.chance(0.5)) this.#armed.add('command');
  }

  /** Starts the servers, and waits until each is ready, has ended, or says that it waits. */
  async start(machines: readonly Machine[]): Promise<void> {
    for (const machine of machines) machine.start();
    if (this.#armed.delete('start')) {
      await sleep(this.#delayMs());
      const victim = this.#random.pick(machines);
      await this.#kill(victim, 'during its start');
      victim.start();
    }
    const beginMs = performance.now();
    let endMs = beginMs + replicaWaitMs + 2 * this.#lastStartMs;
    for (;;) {
      const starting = machines.filter(({ isRunning, isReady }) => isRunning && !isReady);
      if (starting.length === 0 || performance.now() > endMs) break;
      const outputs = await Promise.all(starting.map((machine) => machine.output()));
      if (outputs.every((lines) => lines.some((line) => waitsForOperator.test(line))))
        endMs = Math.min(endMs, performance.now() + this.#lastStartMs);
      await sleep(100);
    }
    if (machines.every(({ isReady }) => isReady))
      this.#lastStartMs = Math.min(performance.now() - beginMs, 10_000);
  }

  /** Kills a server and starts it again, if that is still to happen in this event. */
  async perhapsKillServer(): Promise<void> {
    const running = this.#site.machines.filter(({ isRunning }) => isRunning);
    if (running.length === 0 || !this.#armed.delete('service')) return;
    await sleep(this.#random.below(1500));
    const victim = this.#random.pick(running);
    await this.#kill(victim, 'while it runs');
    await this.start([victim]);
  }

  /** Runs the commands side by side. If they are killed, they are run again. */
  async run(lines: readonly Line[]): Promise<Finished[]> {
    const all = (limitMs?: number): Promise<Finished>[] =>
      lines.map(({ machine, words }) => machine.run(words, limitMs));
    if (this.#armed.has('command')) {
      const results = await Promise.allSettled(all(this.#delayMs()));
      const finished = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
      if (finished.length === lines.length) return finished;
      this.#armed.delete('command');
      this.kills++;
      this.#log(`kill -9 of s3d ${lines[0]?.words.join(' ')}`);
    }
    return Promise.all(all());
  }

  #delayMs(): number {
    return Math.ceil(this.#lastStartMs * (0.3 + 0.7 * this.#random.float()));
  }

  async #kill(machine: Machine, when: string): Promise<void> {
    this.kills++;
    this.#log(`kill -9 on ${machine.name} ${when}`);
    await machine.stop('SIGKILL');
  }
}
