/** The command behind `make differential`. */
import { randomInt } from 'node:crypto';
import { parseArgs } from 'node:util';
import { z } from 'zod';
import { Report } from './report.ts';
import { playRound } from './round.ts';
import { subjects } from './step.ts';

const phases = ['new', 'moving', 'moved'] as const;
const requestsPerEpisode = 100;
const maxEpisodesPerRound = 100;

const text = { type: 'string' } as const;
const { values } = parseArgs({
  options: {
    seed: text,
    requests: text,
    subject: text,
    phase: text,
    disks: text,
    trace: { type: 'boolean' },
  },
});
const number = z.coerce.number().int().positive();
const options = z
  .object({
    seed: number.default(randomInt(1, 1e8)),
    requests: number.default(6000),
    subject: z.enum(subjects).optional(),
    phase: z.enum(phases).optional(),
    disks: number.optional(),
  })
  .parse(values);

const layouts = (options.disks === undefined ? [1, 4] : [options.disks]).flatMap((disks) =>
  (options.phase === undefined ? phases : [options.phase]).map((phase) => ({ phase, disks })),
);
const length = Math.min(
  maxEpisodesPerRound,
  Math.ceil(options.requests / requestsPerEpisode / layouts.length),
);
const report = new Report();
try {
  for (let round = 0; round < layouts.length || report.requests < options.requests; round++) {
    const layout = layouts[round % layouts.length]!;
    const seeds = Array.from({ length }, (_, at) => options.seed + round * length + at);
    console.error(
      `${length} episodes from SEED=${seeds[0]} with PHASE=${layout.phase} DISKS=${layout.disks}`,
    );
    await playRound(
      { ...layout, seeds, subject: options.subject, trace: values.trace ? console.log : undefined },
      report,
    );
  }
} finally {
  console.log([...report.failures(), report.summary()].join('\n'));
}
if (report.failures().length > 0) process.exitCode = 1;
