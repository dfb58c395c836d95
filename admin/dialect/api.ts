import { z } from 'zod';
import { dialectName, effectKind, preview } from '../../control/dialect/shapes.ts';
import { named, text, type Routes } from '../http/route.ts';

const status = named('DialectStatus', {
  dialect: dialectName,
  notes: z.array(text).describe('Further steps for the operator.'),
});

/** The meaning that the store gives to requests. */
export const dialect = {
  'GET /dialect': { id: 'getDialect', summary: "Returns the store's dialect.", answer: status },
  'GET /dialect/preview': {
    id: 'previewDialect',
    summary: 'Lists what a change of the dialect would do, also at a paired site.',
    query: z.object({ dialect: dialectName }),
    answer: preview,
  },
  'PUT /dialect': {
    id: 'setDialect',
    summary: 'Sets the dialect, also of a paired site, and answers when all gateways use it.',
    body: z.strictObject({
      dialect: dialectName,
      accept: z
        .array(effectKind)
        .optional()
        .describe('Kinds of effects in the preview. With any other, the call fails with UnacceptedEffect.'),
    }),
    answer: status,
  },
} satisfies Routes;
