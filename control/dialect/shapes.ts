import { z } from 'zod';
import { dialectNames } from '../../base/dialect/dialect.ts';
import { named, text, type Json } from '../schema.ts';

export const dialectName = z.enum(dialectNames);
export const effectKind = z.enum(['deletes', 'opens', 'closes', 'changes', 'unchecked']);

export const effect = named('DialectEffect', {
  kind: effectKind,
  what: text,
  count: z.int(),
  examples: z.array(text).describe('The first of the things that are counted.'),
  site: text.optional().describe('Name of the paired site, if they are there.'),
});

export const preview = named('DialectPreview', {
  from: dialectName,
  to: dialectName,
  paired_site: text.nullable().describe('The site that changes too.'),
  differences: z.array(named('DialectDifference', { request: text, before: text, after: text })),
  effects: z.array(effect).describe('What the change does to the things that are stored.'),
});

export type Effect = Json<typeof effect>;
export type DialectPreview = Json<typeof preview>;
