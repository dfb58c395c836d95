/** The command behind `make differential`. */
import { randomInt } from 'node:crypto';
import { parseArgs } from 'node:util';
import { z } from 'zod';
import { Report } from './report.ts';
import { playRound } from './round.ts';
import { subjects } from './step.ts';

const phases = ['new', 'moving', 'moved'] as const;
const requestsPerEpisode = 85;
const maxEpisodesPerRound = 200;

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

// A request costs several times as much on four disks or during a move, so these get smaller shares.
const phaseShares = { new: 7, moving: 1, moved: 2 };
const layouts = (options.disks === undefined ? [1, 4] : [options.disks]).flatMap((disks) =>
  (options.phase === undefined ? phases : [options.phase]).map((phase) => ({
    phase,
    disks,
    share: phaseShares[phase] / disks ** 1.5,
  })),
);
const allShares = layouts.reduce((sum, { share }) => sum + share, 0);
const print = (line: string): void => void process.stdout.write(`${line}\n`);
const trace = values.trace ? print : undefined;
const report = new Report();
let { seed } = options;
try {
  for (const { phase, disks, share } of layouts) {
    const goal = report.requests + (options.requests * share) / allShares;
    while (report.requests < goal) {
      const length = Math.min(maxEpisodesPerRound, Math.ceil((goal - report.requests) / requestsPerEpisode));
      const [kinds, crashes] = [report.failures().length, report.crashes.length];
      print(
        `${length} episodes from SEED=${seed} with PHASE=${phase} DISKS=${disks}; so far ${report.requests} requests, ${kinds} kinds of failures`,
      );
      const seeds = Array.from({ length }, () => seed++);
      await playRound({ phase, disks, seeds, subject: options.subject, trace }, report);
      for (const news of [...report.failures({ skipFirst: kinds }), ...report.crashes.slice(crashes)])
        print(news);
    }
  }
} finally {
  print([...report.failures(), report.summary()].join('\n'));
}
if (report.failures().length > 0) process.exitCode = 1;
