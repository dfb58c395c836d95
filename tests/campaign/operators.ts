/**
 * Tests every kind of store under what its operators do to it:
 * `node tests/campaign/operators.ts [--seed S] [--seeds N] [--store KINDS] [--move STATES] [--events NAMES | --only NAMES --count N] [--program FILE]`.
 *
 * Each seed is one store and a few events. The disks are real file systems, so it needs root. The logs of seeds that fail are
 * kept under artifacts/campaign/.
 */
import { appendFileSync } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { inspect, parseArgs } from 'node:util';
import { z } from 'zod';
import { canMountDisks } from '../harness/disks.ts';
import { binary } from '../harness/server_process.ts';
import useBundle from '../runner/bundle_setup.ts';
import { Random } from '../sim/random.ts';
import { drawPlan } from './operators/plan.ts';
import { play } from './operators/story.ts';
import { Violation } from './operators/violation.ts';
import { readSeed } from './seed.ts';

const { values, tokens } = parseArgs({
  tokens: true,
  options: {
    seed: { type: 'string' },
    seeds: { type: 'string', default: '1' },
    store: { type: 'string' },
    move: { type: 'string' },
    events: { type: 'string' },
    only: { type: 'string' },
    count: { type: 'string', default: '2' },
    program: { type: 'string' },
    /** Seconds in which the advice must lead to a healthy store. */
    patience: { type: 'string', default: '180' },
    artifacts: { type: 'string', default: 'artifacts/campaign' },
  },
});
if (!canMountDisks) throw new Error('this campaign needs root and loop devices');
const positive = z.coerce.number().int().positive();
const [firstSeed, seeds] = [readSeed(values.seed), positive.parse(values.seeds)];
const options = tokens.flatMap((token) =>
  token.kind === 'option' && !token.name.startsWith('seed') ? [`--${token.name} ${token.value}`] : [],
);
// The exit ends the servers and unmounts the disks.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1));

// Every event starts the program several times, and the bundle starts much faster than the sources.
const removeBundle = values.program === undefined ? await useBundle() : undefined;
process.once('exit', () => removeBundle?.());

const failures: string[] = [];
for (let seed = firstSeed; seed < firstSeed + seeds; seed++) await runSeed(seed);
process.stdout.write([`${seeds - failures.length} of ${seeds} seeds passed`, ...failures, ''].join('\n'));
if (failures.length > 0) process.exitCode = 1;

async function runSeed(seed: number): Promise<void> {
  const plan = drawPlan(seed, { ...values, count: positive.parse(values.count) });
  const move = plan.shape.move === undefined ? '' : `, MinIO's files ${plan.shape.move}`;
  const title = `seed ${seed} (${plan.store}${move}: ${plan.events.map(({ name }) => name).join(', ')})`;
  const folder = `${new Date().toISOString().replace(/[:.]/g, '-')}-operators-${seed}`;
  const logDirectory = resolve(values.artifacts, folder);
  await mkdir(logDirectory, { recursive: true });
  const log = (text: string): void => {
    const line = `${new Date().toISOString().slice(11, 23)} ${text}\n`;
    process.stdout.write(line);
    appendFileSync(join(logDirectory, 'campaign.log'), line);
  };
  const beginMs = performance.now();
  log(`=== ${title}`);
  try {
    await play(plan, {
      random: new Random(seed).fork(),
      program: resolve(values.program ?? binary),
      patienceMs: positive.parse(values.patience) * 1000,
      logDirectory,
      log,
    });
    log(`passed in ${Math.round((performance.now() - beginMs) / 1000)} s: ${title}`);
    await rm(logDirectory, { recursive: true });
  } catch (error) {
    log(error instanceof Violation ? `VIOLATION ${error.message}` : `ERROR ${inspect(error)}`);
    const given = options.length === 0 ? '' : ` CAMPAIGN_OPTIONS='${options.join(' ')}'`;
    const failure = `FAILED ${title}; logs in ${logDirectory}; to repeat it: make campaign-operators SEED=${seed}${given}`;
    log(failure);
    failures.push(failure);
  }
}
