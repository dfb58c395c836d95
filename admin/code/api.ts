import { z } from 'zod';
import { named, outcome, text, wholeNumber, type Json, type Routes } from '../http/route.ts';

export const erasureCode = named('ErasureCode', { data: z.int(), parity: z.int() });

const status = named('CodeStatus', {
  code: erasureCode,
  source: z.enum(['file', 'runtime']).describe("file: the code is that of [rs] in this gateway's config."),
  former: z
    .array(erasureCode)
    .describe('Codes that were replaced at run time, and that objects may still have.'),
  suggested: erasureCode.nullable().describe('A better code that the disks allow.'),
  recode: named('RecodeStatus', {
    state: z.enum(['running', 'waiting', 'paused', 'done']),
    versions: z.int().describe('Versions that were recoded so far.'),
    bytes: z.int().describe('Size of those versions.'),
    checked: z.int().describe('Versions and uploads that the running pass has read.'),
    left: z.int().describe('Versions and uploads that could not be recoded yet.'),
    problem: text.nullable().describe('What the job waits for, or why one of those was left.'),
  })
    .nullable()
    .describe('Null unless recoding was asked for since the code was set.'),
});
export type CodeStatus = Json<typeof status>;

/** The erasure code of a distributed store. */
export const code = {
  'GET /code': {
    id: 'getCode',
    summary: 'Returns the erasure code for new objects, and how far old ones are recoded.',
    answer: status,
  },
  'PUT /code': {
    id: 'setCode',
    summary: 'Sets the erasure code for new objects. Fails with unfit_code or less_protection.',
    body: z.strictObject({
      data: wholeNumber(1, 255),
      parity: wholeNumber(0, 255),
      less_protection: z
        .boolean()
        .optional()
        .describe('Accepts a code that protects less than the current one.'),
      dry_run: z.boolean().optional().describe('Only checks the code.'),
    }),
    answer: named('CodeChange', {
      losses: z.array(text).describe('Ways in which the code protects less than the one before.'),
    }),
  },
  'POST /code/recode': {
    id: 'recodeObjects',
    summary: 'Begins to give old objects the code of new ones, in the background.',
    status: 202,
    answer: outcome,
  },
} satisfies Routes;
