import { z } from 'zod';
import { named, outcome, text, time, type Json, type Routes } from '../http/route.ts';

const tier = named('Tier', {
  name: text.describe('The storage class that lifecycle rules name.'),
  aliases: z.array(text).optional().describe('Other names for it in lifecycle rules.'),
  remote: text,
  bucket: text,
  prefix: text,
  created: time,
  state: z
    .enum(['active', 'recalling', 'recalled'])
    .describe('Only an active tier gets new content. recalled: no version is left in it.'),
  versions: z.int().describe('Versions in the tier. A deleted one counts until its garbage is collected.'),
  bytes: z.int().describe('Size of those versions.'),
  remote_objects: z.int().describe('Objects at the remote: one for each part, also of deleted content.'),
  remote_bytes: z.int(),
  last_error: text.nullable().describe('The last failure of a running recall.'),
  ownership: z
    .enum(['own', 'other', 'restored', 'copied', 'unmarked', 'unknown'])
    .describe("Whether this store owns the tier, or why it doesn't. Only the owner deletes at the remote."),
  check: named('TierCheck', {
    state: z.enum(['ok', 'damaged', 'unknown']).describe('Whether the remote holds the content.'),
    running: z.boolean(),
    checked: z.int().describe('Versions that the running check has read, or else the last one.'),
    unreadable: z.int(),
    finished: time.nullable().describe('End of the last check that still holds.'),
    error: text.nullable().describe("Why the running check doesn't advance."),
  }),
  problems: z.array(text).describe('What is wrong or not known, with the next step.'),
});
export type DescribedTier = Json<typeof tier>;

/** Storage classes whose content is in a remote. */
export const tiers = {
  'GET /tiers': {
    id: 'listTiers',
    summary: 'Lists the tiers with what they hold.',
    answer: named('TierList', { tiers: z.array(tier) }),
  },
  'POST /tiers': {
    id: 'addTier',
    summary:
      "Makes a remote's bucket a storage class, after it has written, read and deleted an object there.",
    body: z.strictObject({ name: text, remote: text, bucket: text, prefix: text.optional() }),
    status: 201,
    answer: tier,
  },
  'DELETE /tiers/{name}': {
    id: 'removeTier',
    summary: 'Removes a tier. Fails with TierInUse while it holds content or a lifecycle rule names it.',
    answer: outcome,
  },
  'PUT /tiers/{name}/aliases/{alias}': {
    id: 'addTierAlias',
    summary:
      "Lets lifecycle rules name a tier as GLACIER or DEEP_ARCHIVE. Its objects keep the tier's own name as their class.",
    answer: outcome,
  },
  'DELETE /tiers/{name}/aliases/{alias}': {
    id: 'removeTierAlias',
    summary: 'Removes an alias of a tier. Fails with TierInUse while a lifecycle rule names it.',
    answer: outcome,
  },
  'POST /tiers/{name}/recall': {
    id: 'recallTier',
    summary: 'Stops transitions to a tier, and brings its content back in the background.',
    status: 202,
    answer: outcome,
  },
  'POST /tiers/{name}/resume': {
    id: 'resumeTier',
    summary: 'Ends a recall, so that lifecycle rules move content to the tier again.',
    status: 202,
    answer: outcome,
  },
  'POST /tiers/{name}/check': {
    id: 'checkTier',
    summary: 'Begins a check that a tier holds its content. The list of tiers has the result.',
    status: 202,
    answer: outcome,
  },
  'POST /tiers/{name}/take-over': {
    id: 'takeOverTier',
    summary:
      'Makes this store the owner of a tier. It then deletes content there that other copies of the store may need.',
    answer: outcome,
  },
} satisfies Routes;

export const transitionClasses = {
  'GET /account/storage-classes': {
    id: 'listStorageClasses',
    summary: 'Lists the storage classes to which a lifecycle rule can move objects.',
    answer: named('StorageClassList', {
      classes: z.array(named('StorageClass', { name: text, tier: z.boolean() })),
    }),
  },
} satisfies Routes;
