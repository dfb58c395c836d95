/** Real cgroups for tests and benchmarks, below the group of this process, whose limits therefore still hold. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ownCgroup } from '../../base/cgroups.ts';
import { startScript } from './waiting_script.ts';

const own = { memory: ownCgroup('memory'), cpu: ownCgroup('cpu') };
const isV2 = own.memory?.version === 2;
const periodMicroseconds = 100_000;

/** Whether this process can make groups. In version 2, its own group must pass both controllers on, as the root does. */
export const canMakeCgroups =
  process.getuid?.() === 0 &&
  Object.entries(own).every(
    ([controller, group]) =>
      group?.version === 1 ||
      (group !== undefined &&
        readFileSync(join(group.directory, 'cgroup.subtree_control'), 'utf8')
          .split(/\s/)
          .includes(controller)),
  );

/** Waits for the end of the input. Then ends what still runs in the groups $1 and $2, and removes them. */
const cleanUpScript = `
  echo
  read -r
  for group in "$1" "$2"; do
    for attempt in $(seq 600); do
      [ -d "$group" ] || continue 2
      find "$group" -name cgroup.procs -exec cat {} + | xargs -r kill -KILL
      find "$group" -depth -type d -exec rmdir {} + || sleep 0.1
    done
    exit 1
  done`;

export interface CgroupLimits {
  /** Includes the page cache. The group gets no swap space. */
  readonly memoryBytes?: number;
  /** CPU quota: 0.15 is 15 ms of every 100 ms. Infinity lifts it. */
  readonly cores?: number;
  /** Share of the CPU time among busy siblings, from 1 to 10,000. The default is 100. */
  readonly weight?: number;
}

/** A group with the memory and CPU controllers. It has either processes or children, as version 2 demands. */
export class Cgroup implements AsyncDisposable {
  readonly #memory: string;
  readonly #cpu: string;
  readonly #cleanUp: () => Promise<void>;

  private constructor(memory: string, cpu: string, cleanUp: () => Promise<void>) {
    this.#memory = memory;
    this.#cpu = cpu;
    this.#cleanUp = cleanUp;
  }

  /** Makes a child of this process's group. */
  static async create(limits: CgroupLimits = {}): Promise<Cgroup> {
    assert(canMakeCgroups && own.memory && own.cpu, 'cgroups need root, and the memory and cpu controllers');
    return Cgroup.#below({ memory: own.memory.directory, cpu: own.cpu.directory }, limits);
  }

  static async #below(parent: { memory: string; cpu: string }, limits: CgroupLimits): Promise<Cgroup> {
    const name = `s3d-test-${randomUUID()}`;
    const [memory, cpu] = [join(parent.memory, name), join(parent.cpu, name)];
    const group = new Cgroup(memory, cpu, await startScript(cleanUpScript, memory, cpu));
    for (const directory of new Set([memory, cpu])) await mkdir(directory);
    await group.set(limits);
    return group;
  }

  /** Makes a group below this one, which is removed with it. */
  async child(limits: CgroupLimits = {}): Promise<Cgroup> {
    if (isV2) await writeFile(join(this.#memory, 'cgroup.subtree_control'), '+memory +cpu');
    return Cgroup.#below({ memory: this.#memory, cpu: this.#cpu }, limits);
  }

  /** The `prefix` of a `Launcher` that starts its program in this group. */
  get prefix(): readonly string[] {
    const enter = 'echo $$ > "$1/cgroup.procs" && echo $$ > "$2/cgroup.procs" && shift 2 && exec "$@"';
    return ['sh', '-c', enter, 'sh', this.#memory, this.#cpu];
  }

  /** Changes the given limits, also while processes run. */
  async set({ memoryBytes, cores, weight }: CgroupLimits): Promise<void> {
    if (memoryBytes !== undefined) {
      await writeFile(join(this.#memory, isV2 ? 'memory.max' : 'memory.limit_in_bytes'), String(memoryBytes));
      const swap = join(this.#memory, isV2 ? 'memory.swap.max' : 'memory.swappiness');
      if (existsSync(swap)) await writeFile(swap, '0');
    }
    if (cores !== undefined) {
      const none = isV2 ? 'max' : '-1';
      const quota = cores === Infinity ? none : String(Math.round(cores * periodMicroseconds));
      await writeFile(join(this.#cpu, isV2 ? 'cpu.max' : 'cpu.cfs_quota_us'), quota);
    }
    if (weight !== undefined) {
      const value = isV2 ? weight : Math.round((weight * 1024) / 100);
      await writeFile(join(this.#cpu, isV2 ? 'cpu.weight' : 'cpu.shares'), String(value));
    }
  }

  /** Returns the highest use of memory so far. It includes the page cache, which grows up to the limit. */
  async peakBytes(): Promise<number> {
    return Number(
      await readFile(join(this.#memory, isV2 ? 'memory.peak' : 'memory.max_usage_in_bytes'), 'utf8'),
    );
  }

  /** Returns the memory in use that the kernel can't take back. */
  async anonymousBytes(): Promise<number> {
    return this.#counter('memory.stat', isV2 ? 'anon' : 'total_rss');
  }

  /** Counts the processes that were killed for lack of memory. Ask the group that they ran in. */
  async oomKills(): Promise<number> {
    return this.#counter(isV2 ? 'memory.events' : 'memory.oom_control', 'oom_kill');
  }

  /** Kills what still runs in the group and removes it. The same happens when this process ends, however it ends. */
  async close(): Promise<void> {
    await this.#cleanUp();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #counter(file: string, name: string): Promise<number> {
    const lines = (await readFile(join(this.#memory, file), 'utf8')).split('\n');
    const line = lines.find((text) => text.startsWith(`${name} `));
    assert(line !== undefined, `${file} has no ${name}`);
    return Number(line.slice(name.length));
  }
}
