import { hash } from 'node:crypto';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';

export interface Step {
  /** Names of the files that the step makes. */
  readonly names: readonly string[];
  /** Writes them into an empty folder. */
  readonly build: (folder: string) => Promise<void> | void;
}

function workPrefix(target: string): string {
  return `.${basename(target)}-unfinished-`;
}

/** Removes an earlier release, and what an interrupted build has left. */
export function removeRelease(target: string): void {
  const parent = dirname(target);
  mkdirSync(parent, { recursive: true });
  const unfinished = readdirSync(parent).filter((name) => name.startsWith(workPrefix(target)));
  for (const name of [basename(target), ...unfinished])
    rmSync(join(parent, name), { recursive: true, force: true });
}

/** Runs the steps, and adds `SHA256SUMS`. The folder appears only when it is complete, and has no other files. */
export async function writeRelease(target: string, steps: readonly Step[]): Promise<void> {
  const work = mkdtempSync(join(dirname(target), workPrefix(target)));
  try {
    const result = join(work, 'result');
    mkdirSync(result);
    const sums: string[] = [];
    for (const { names, build } of steps) {
      const folder = mkdtempSync(join(work, 'step-'));
      await build(folder);
      for (const name of names) {
        sums.push(`${hash('sha256', readFileSync(join(folder, name)))}  ${name}\n`);
        renameSync(join(folder, name), join(result, name));
      }
    }
    writeFileSync(join(result, 'SHA256SUMS'), sums.join(''));
    renameSync(result, target);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}
