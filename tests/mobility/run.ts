/** `make mobility`: plays the scripts of many seeds, and prints a short script for each promise that was broken. */
import { readFile } from 'node:fs/promises';
import { parseArgs } from 'node:util';
import { print } from '../bench/print.ts';
import { play as playPair } from './pair/play.ts';
import { drawScript as drawPair, type Script as PairScript } from './pair/script.ts';
import { play } from './play.ts';
import { drawScript, type Script } from './script.ts';
import { report, type AnyScript, type Play } from './shrink.ts';

/** One of so many seeds also draws a script for a pair of sites. */
const seedsPerPair = 5;

const { values } = parseArgs({
  options: {
    from: { type: 'string', default: '1' },
    seeds: { type: 'string', default: '1000' },
    script: { type: 'string' },
    pairs: { type: 'boolean', default: false },
  },
});

async function replay(file: string): Promise<boolean> {
  const script = JSON.parse(await readFile(file, 'utf8')) as Script | PairScript;
  const violation = await ('sites' in script.setup
    ? playPair(script as PairScript, print)
    : play(script as Script, print));
  print(violation?.message ?? 'passed');
  return violation === undefined;
}

async function search(from: number, count: number): Promise<boolean> {
  if (!Number.isInteger(from + count) || count < 1) throw new Error('--from and --seeds take whole numbers');
  const failed = new Map<string, number[]>();
  const check = async <S extends AnyScript>(script: S, how: { play: Play<S>; of: string }): Promise<void> => {
    const violation = await how.play(script);
    if (violation === undefined) return;
    const kind = `${violation.promise} (${how.of})`;
    if (!failed.has(kind)) print(await report(script, { violation, play: how.play }));
    failed.set(kind, [...(failed.get(kind) ?? []), script.setup.seed]);
  };
  for (let seed = from; seed < from + count; seed++) {
    if (values.pairs || seed % seedsPerPair === 0)
      await check(drawPair(seed), { play: playPair, of: 'a pair of sites' });
    if (values.pairs) continue;
    const script = drawScript(seed);
    await check(script, { play, of: `west is ${script.setup.west === 's3d' ? 'an s3d' : 'another store'}` });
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
