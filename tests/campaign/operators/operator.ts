import { rm } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Finished } from '../../harness/run_s3d.ts';
import { adviceIn, type Command } from './advice.ts';
import type { Bay } from './bay.ts';
import type { Client } from './client.ts';
import { askHealth, type Report } from './health.ts';
import type { Killer } from './killer.ts';
import type { Machine } from './machine.ts';
import type { Site } from './site.ts';
import { volumesOf, type Store } from './stores.ts';
import { Violation } from './violation.ts';

interface Surroundings {
  readonly site: Site;
  readonly store: Store;
  readonly client: Pick<Client, 'assertRightAnswers'>;
  readonly killer: Killer;
  /** Time after which a store that doesn't get well is a violation. */
  readonly patienceMs: number;
  readonly log: (line: string) => void;
}

interface Message {
  readonly machine: Machine;
  readonly text: string;
}

/** Advice for a loss, or to restart, is taken only when it has stood this long: a store that is starting gives it too. */
const hesitationMs = 8000;
/** Time for a step to take effect before it is repeated. */
const repeatMs = 20_000;
const maxStarts = 3;

/** Does what s3d's messages advise, and nothing else. Of its own it knows only the paths, the key, and which disks are dead. */
export class Operator {
  /** Number of times that s3d has named a fault, by `health` or by refusing to start. */
  warnings = 0;
  /** Called when `s3d recover` has succeeded, with all that it had printed before it was confirmed. */
  onRecovered: ((plan: string) => void) | undefined;
  /** Whether late disks are out of reach, so that advice to mount them can't be followed. */
  lacksDisks = false;
  readonly #around: Surroundings;
  /** Time from which each step of the present advice may be taken. */
  #due = new Map<string, number>();
  /** The refusals of the last command. */
  #answers: Message[] = [];
  #toRestart: Machine[] = [];

  constructor(around: Surroundings) {
    this.#around = around;
  }

  /**
   * Follows the advice until the reports of all machines that are on are good enough, and returns one.
   * @throws Violation if s3d crashes, or the advice doesn't get there
   */
  async attend(goal: string, isEnough: (report: Report) => boolean): Promise<Report> {
    const { site, client, patienceMs, killer, log } = this.#around;
    const endMs = performance.now() + patienceMs;
    const logged = new Set<string>();
    this.#due.clear();
    for (let starts = 0, round = 1; ; round++) {
      client.assertRightAnswers();
      await killer.perhapsKillServer();
      const machines = site.machines.filter(({ isOn }) => isOn);
      const ended = machines.filter(({ isRunning }) => !isRunning);
      const messages: Message[] = [];
      const good: Report[] = [];
      for (const machine of machines) {
        // Each question costs a process, so one machine that isn't content is enough.
        const asks = machine.isRunning && good.length === machines.indexOf(machine);
        const report = asks ? await askHealth(machine) : undefined;
        if (report?.warns === true) this.warnings++;
        if (report !== undefined && isEnough(report)) good.push(report);
        const texts = report?.messages ?? (machine.isReady ? [] : await this.#startMessages(machine));
        messages.push(...texts.map((text) => ({ machine, text })));
      }
      for (const { machine, text } of messages) {
        const gist = text.replaceAll(/\d+/g, '');
        if (!logged.has(gist)) log(`${machine.name} says: ${text}`);
        logged.add(gist);
      }
      if (good[0] !== undefined && good.length === machines.length) {
        this.#answers = [];
        return good[0];
      }
      if (performance.now() > endMs || starts > maxStarts * machines.length) {
        const said = messages.map(({ machine, text }) => `\n  ${machine.name}: ${text}`).slice(-8);
        throw new Violation(`the advice does not lead to this: ${goal}${said.join('')}`);
      }
      const hasActed = await this.#follow([...messages, ...this.#answers]);
      // As a service manager does. But the last words of a server are read first.
      const stopped = hasActed ? machines.filter(({ isRunning }) => !isRunning) : ended;
      starts = hasActed ? 0 : starts + stopped.length;
      await (stopped.length > 0 ? killer.start(stopped) : sleep(Math.min(300 * round, 3000)));
    }
  }

  /** Types a command, and again with the flags that its refusal asks for. In a cluster, `recover` runs on all hosts. */
  async type(machine: Machine, words: readonly string[]): Promise<boolean> {
    const { site, killer, log } = this.#around;
    const machines = words[0] === 'recover' ? site.machines.filter(({ isOn }) => isOn) : [machine];
    // `-yes` stands for the answer to its question. An operator who wants to read the plan first waits to be asked for it.
    const readsPlan = this.onRecovered !== undefined;
    let flags: string[] = words[0] === 'recover' && !words.includes('-yes') && !readsPlan ? ['-yes'] : [];
    let plan = '';
    for (;;) {
      const lines = machines.map((one) => ({ machine: one, words: this.#filled(one, words, flags) }));
      const results = await killer.run(lines);
      this.#answers = results.map((result, at) => ({
        machine: machines[at] ?? machine,
        text: printed(result),
      }));
      for (const [at, { machine: one, text }] of this.#answers.entries())
        log(`${one.name}$ s3d ${lines[at]?.words.join(' ')} (exit ${results[at]?.code})\n${text}`);
      const refusal = results.filter(({ code }) => code !== 0).map(printed);
      if (refusal.length === 0) {
        if (words[0] === 'recover') this.onRecovered?.(plan);
        // Of the further steps that it names, `health` repeats those that are needed.
        this.#toRestart = this.#answers
          .filter(({ text }) => adviceIn(text).restart)
          .map((one) => one.machine);
        this.#answers = [];
        return true;
      }
      const asked = Object.keys(this.#flagValues(machine)).filter(
        (flag) => ![...words, ...flags].includes(flag) && new RegExp(`[ '(]${flag}\\b`).test(refusal.join()),
      );
      if (asked.length === 0) return false;
      if (asked.includes('-yes')) plan = refusal.join('\n');
      flags = [...flags, ...asked];
    }
  }

  /** Restarts s3d if the last command has asked for that. */
  async restartIfTold(): Promise<void> {
    const machines = this.#toRestart.splice(0).filter(({ isRunning }) => isRunning);
    await each(machines, (machine) => machine.stop());
    if (machines.length > 0) await this.#around.killer.start(machines);
  }

  /** Returns what a server that isn't ready has printed. */
  async #startMessages(machine: Machine): Promise<string[]> {
    const ending = await machine.ending();
    // Its last lines may still be on their way.
    if (ending !== undefined) await sleep(200);
    const lines = await machine.output();
    if (typeof ending === 'string' || lines.some((line) => /AssertionError|^\s+at .*:\d+:\d+/.test(line)))
      throw new Violation(`s3d has crashed on ${machine.name} (${ending}):\n${lines.slice(-12).join('\n')}`);
    if (ending !== undefined) this.warnings++;
    return lines.filter((line) => line !== '');
  }

  /** Takes the first step that is due, and returns whether there was one. */
  async #follow(messages: readonly Message[]): Promise<boolean> {
    const steps = this.#stepsFor(messages);
    const nowMs = performance.now();
    this.#due = new Map(steps.map(({ name, afterMs }) => [name, this.#due.get(name) ?? nowMs + afterMs]));
    const step = steps.find(({ name }) => (this.#due.get(name) ?? 0) <= nowMs);
    if (step === undefined) return false;
    this.#around.log(`the operator: ${step.name}`);
    this.#answers = [];
    await step.take();
    this.#due.set(step.name, performance.now() + repeatMs);
    return true;
  }

  /** Returns what the messages advise and the operator can do, the mildest first. */
  #stepsFor(messages: readonly Message[]): Step[] {
    const { bays } = this.#around.site;
    const advice = messages.map(({ machine, text }) => ({ machine, ...adviceIn(text) }));
    const late = bays.filter(({ isMounted, condition }) => !isMounted && condition !== 'dead');
    const full = bays.filter(({ isFull }) => isFull);
    const steps: Step[] = [];
    if (!this.lacksDisks && late.length > 0 && advice.some(({ mount }) => mount))
      steps.push({ name: 'mount the disks', afterMs: 0, take: () => each(late, (bay) => bay.mount()) });
    if (full.length > 0 && advice.some(({ makeRoom }) => makeRoom))
      steps.push({ name: 'make room', afterMs: 0, take: () => each(full, makeRoom) });
    for (const { machine, remove = '' } of advice) {
      const bay = machine.bays.find(({ path }) => remove.startsWith(`${path}/`));
      if (bay === undefined) continue;
      const take = (): Promise<void> => rm(join(bay.outside, relative(bay.path, remove)), { force: true });
      steps.push({ name: `remove ${remove}`, afterMs: 0, take });
    }
    const commands = advice.flatMap(({ machine, commands: all }) =>
      all.flatMap((command) => this.#commandStep(machine, command) ?? []),
    );
    // The messages say that new disks don't help where a recovery is needed.
    const recoveries = commands.filter(({ name }) => name.includes('s3d recover'));
    steps.push(...(recoveries.length > 0 ? recoveries : commands));
    for (const { machine } of advice.filter(({ restart, machine: one }) => restart && one.isRunning))
      steps.push({ name: `restart ${machine.name}`, afterMs: hesitationMs, take: () => machine.stop() });
    return steps;
  }

  #commandStep(sender: Machine, { words, needsStop, condition, host }: Command): Step | undefined {
    const { machines } = this.#around.site;
    const machine = machines.find(({ name, address }) => host === name || host === address) ?? sender;
    const all = machines.flatMap(({ home, bays }) => [home, ...bays]);
    const hasLoss = this.lacksDisks || all.some(({ condition }) => condition !== 'sound');
    const needsLoss = condition === 'loss';
    if ((needsLoss && !hasLoss) || condition === 'sacrifice') return undefined;
    const isReplacement = words[0] === 'disk' && words[1] === 'replace';
    const bay = isReplacement ? machine.bays.find(({ path }) => words[2]?.startsWith(path)) : undefined;
    if (isReplacement && (bay === undefined || bay.condition === 'sound')) return undefined;
    return {
      name: `s3d ${words.join(' ')}${words[0] === 'recover' ? '' : ` on ${machine.name}`}`,
      afterMs: machine.isRunning && (needsLoss || bay?.condition === 'suspect') ? hesitationMs : 0,
      take: async () => {
        if (needsStop || words[0] === 'recover') await each(machines, (one) => one.stop());
        if (bay !== undefined && bay.condition !== 'blank') await bay.renew();
        await this.type(machine, words);
        await this.restartIfTold();
      },
    };
  }

  /** Puts the operator's values behind the flags, and in the place of words such as `DIR,...`. */
  #filled(machine: Machine, words: readonly string[], flags: readonly string[]): string[] {
    const values = this.#flagValues(machine);
    return [
      ...words.flatMap(
        (word, at) => (/^[A-Z]|^\.\.\.|…/.test(word) && values[words[at - 1] ?? '']) || [word],
      ),
      ...flags.flatMap((flag) => [flag, ...(values[flag] ?? [])]),
    ];
  }

  #flagValues(machine: Machine): Record<string, string[]> {
    const { site, store } = this.#around;
    const mounted = machine.bays.filter(({ isMounted }) => isMounted).map(({ path }) => path);
    const off = site.machines.filter(({ isOn }) => !isOn);
    const isServer = store.command === 'server';
    return {
      '-yes': [],
      '-disks': [(isServer ? volumesOf(site) : mounted).join()],
      ...(store.keyFile !== undefined && { '-secret-file': [store.keyFile] }),
      ...(!isServer && site.machines.length > 1 && { '-node-host': [machine.address] }),
      ...(off.length > 0 && { '-without': [off.map((one) => (isServer ? one.name : one.address)).join()] }),
    };
  }
}

interface Step {
  readonly name: string;
  /** How long the advice must have stood. */
  readonly afterMs: number;
  readonly take: () => Promise<void>;
}

async function each<Item>(items: readonly Item[], work: (item: Item) => Promise<void>): Promise<void> {
  await Promise.all(items.map(work));
}

async function makeRoom(bay: Bay): Promise<void> {
  await bay.disk.empty();
  bay.isFull = false;
}

function printed({ stdout, stderr }: Finished): string {
  // The line of usage names all flags, and advises none.
  return `${stdout}${stderr}`.replace(/^s3d: usage: .*/m, '').trim();
}
