/**
 * Lets real programs use one store for a long time, while it grows, loses disks and is restarted:
 * `node tests/campaign/programs.ts --minutes N [--seed S] [--each COUNT]`.
 *
 * The disks are real file systems, so it needs root. The first violation ends it. The log and the samples are kept under
 * artifacts/campaign/.
 */
import { appendFileSync } from 'node:fs';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { inspect, parseArgs } from 'node:util';
import { z } from 'zod';
import { canMountDisks } from '../harness/disks.ts';
import useBundle from '../runner/bundle_setup.ts';
import { Random } from '../sim/random.ts';
import { drawPlan } from './programs/plan.ts';
import { play } from './programs/story.ts';
import { commandToRepeat, readSeed } from './seed.ts';

const { values, tokens } = parseArgs({
  tokens: true,
  options: {
    minutes: { type: 'string', default: '5' },
    seed: { type: 'string' },
    /** How often each kind of event happens. */
    each: { type: 'string' },
    artifacts: { type: 'string', default: 'artifacts/campaign' },
  },
});
if (!canMountDisks) throw new Error('this campaign needs root and loop devices');
const positive = z.coerce.number().positive();
const seed = readSeed(values.seed);
const random = new Random(seed);
const plan = drawPlan(random.fork(), {
  minutes: positive.parse(values.minutes),
  each: positive.int().optional().parse(values.each),
});
const options = tokens.filter((token) => token.kind === 'option');
const repetition = commandToRepeat({ target: 'campaign-programs', minutes: values.minutes, seed, options });
const logDirectory = resolve(values.artifacts, `${new Date().toISOString().replace(/[:.]/g, '-')}-programs`);
await mkdir(logDirectory, { recursive: true });
log(`logs in ${logDirectory}; to repeat this campaign: ${repetition}`);
// The exit ends the servers and unmounts the disks.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1));

// An installed s3d runs the bundle, and its memory is what counts.
const removeBundle = await useBundle();
process.once('exit', () => removeBundle?.());

const directory = await mkdtemp(join(tmpdir(), 's3d-campaign-'));
try {
  const { isJudged } = await play(plan, { directory, logDirectory, random, log });
  log(isJudged ? 'no violation' : 'no violation, but the run was too short to judge what levels off');
} catch (error) {
  log(`VIOLATION ${inspect(error)}`);
  log(`FAILED with seed ${seed}; to repeat it: ${repetition}`);
  process.exitCode = 1;
} finally {
  await rm(directory, { recursive: true });
}

function log(text: string): void {
  const line = `${new Date().toISOString().slice(11, 23)} ${text}\n`;
  process.stdout.write(line);
  appendFileSync(join(logDirectory, 'campaign.log'), line);
}
