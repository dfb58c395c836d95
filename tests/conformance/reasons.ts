import { readFileSync } from 'node:fs';
import { parse } from 'smol-toml';
import { z } from 'zod';

const reason = z.strictObject({ reason: z.string(), cases: z.array(z.string()).min(1) });

/** The contents of reasons.toml. */
export const reasons = z
  .strictObject({
    commit: z.string(),
    last_run: z.string(),
    outcomes: z.record(z.string(), z.strictObject({ passed: z.int(), failed: z.int(), skipped: z.int() })),
    kinds: z.array(z.strictObject({ title: z.string(), about: z.string(), reasons: z.array(reason) })),
  })
  .parse(parse(readFileSync(new URL('reasons.toml', import.meta.url), 'utf8')));

export const listedCases = reasons.kinds.flatMap((kind) => kind.reasons.flatMap(({ cases }) => cases));
