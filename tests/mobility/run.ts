/** `make mobility`: plays the scripts of many seeds, and prints a short script for each promise that was broken. */
import { readFile } from 'node:fs/promises';
import { parseArgs } from 'node:util';
import { print } from '../bench/print.ts';
import { play, report } from './play.ts';
import { drawScript, type Script } from './script.ts';

const { values } = parseArgs({
  options: {
    from: { type: 'string', default: '1' },
    seeds: { type: 'string', default: '1000' },
    script: { type: 'string' },
  },
});

async function replay(file: string): Promise<boolean> {
  const violation = await play(JSON.parse(await readFile(file, 'utf8')) as Script, print);
  print(violation?.message ?? 'passed');
  return violation === undefined;
}

async function search(from: number, count: number): Promise<boolean> {
  if (!Number.isInteger(from + count) || count < 1) throw new Error('--from and --seeds take whole numbers');
  const failed = new Map<string, number[]>();
  for (let seed = from; seed < from + count; seed++) {
    const script = drawScript(seed);
    const violation = await play(script);
    if (violation === undefined) continue;
    const kind = `${violation.promise} (west is ${script.setup.west === 's3d' ? 'an s3d' : 'another store'})`;
    if (!failed.has(kind)) print(await report(script, violation));
    failed.set(kind, [...(failed.get(kind) ?? []), seed]);
  }
  for (const [kind, seeds] of failed) print(`${seeds.length} × ${kind}: ${seeds.slice(0, 8).join(' ')}`);
  const failures = [...failed.values()].flat().length;
  print(`${count} seeds from ${from}: ${failures} failed, ${Math.round(performance.now() / 1000)} s`);
  return failures === 0;
}

// The jobs' own timers don't keep a process alive.
using _ = setInterval(() => undefined, 60_000);
const { script, from, seeds } = values;
process.exitCode = (await (script === undefined ? search(Number(from), Number(seeds)) : replay(script)))
  ? 0
  : 1;
