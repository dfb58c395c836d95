import { z } from 'zod';
import { remoteName, remoteSettings } from '../remotes/shapes.ts';
import { named, text, time, type Json } from '../schema.ts';

const { endpoint, access_key_id, secret_access_key, ca, bandwidth } = remoteSettings.shape;
const kept = 'Default: as in the last pairing, or else';

export const pairRequest = z.strictObject({
  name: remoteName.describe('Name for the other site.'),
  endpoint,
  ca,
  access_key_id: access_key_id.describe("An administrator's key of the other site. It isn't stored."),
  secret_access_key,
  own_name: remoteName.describe('Name for this site.'),
  own_endpoint: endpoint.describe("URL at which the other site reaches this one's S3 API."),
  own_ca: ca.describe(
    "Authorities of this site, as PEM. Null for the system's. Default: what its clients need.",
  ),
  allow_http: z.boolean().optional().describe('Accepts endpoints without TLS on other hosts.'),
  bandwidth: bandwidth.describe(`Bytes per second in each direction, or null for no limit. ${kept} null.`),
  delete_versions: z.boolean().optional().describe(`Replicates the deletions of versions. ${kept} false.`),
  read_through: z
    .boolean()
    .optional()
    .describe(`Reads what hasn't arrived from the other site. ${kept} false.`),
  compare_interval_seconds: z
    .int()
    .refine(
      (seconds) => seconds === 0 || (seconds >= 10 && seconds <= 365 * 86_400),
      'expected 0, or 10 seconds to a year',
    )
    .optional()
    .describe(`Time between two comparisons of a bucket, or 0 for none. ${kept} a week.`),
  compare_sample: z
    .number()
    .min(0)
    .max(1)
    .optional()
    .describe(`Share of the versions whose bytes are compared. ${kept} 0.01.`),
  expire_versions_days: z
    .int()
    .min(0)
    .max(36_500)
    .optional()
    .describe(
      `Days after which old versions go in buckets whose owner never asked for versioning, or 0 for never. ${kept} 0.`,
    ),
});

const lack = named('SiteLack', {
  at: time.describe('When the other site said so.'),
  versions: z
    .int()
    .describe('Versions and deletions that the other site has yet to send, with the failed ones.'),
  bytes: z.int(),
  failed: z.int(),
  failures: z
    .array(named('SiteFailure', { bucket: text, key: text, version_id: text, error: text }))
    .describe(
      "Up to 20 of the failed ones. Empty if their site doesn't answer, or has a release before 0.20.",
    ),
  oldest_age_seconds: z.int(),
  is_complete: z.boolean().describe('False while the other site is still finding out what this one lacks.'),
});

const side = named('SiteState', {
  writes: z.enum(['open', 'fenced', 'opening']).describe('`opening` is fenced until the site has caught up.'),
  is_confirmed: z.boolean().describe('Whether the site is known to follow `writes` in all its buckets.'),
  has_caught_up: z
    .boolean()
    .describe(
      'Whether it has all that the other site had accepted before the last pairing, failover or failback.',
    ),
  has_all_sendable: z
    .boolean()
    .describe('The same, except for the failed versions and the `problems` of both sites.'),
  lacks: lack.nullable().describe('Null if the other site has never said.'),
  compared: named('SiteComparisons', { equal: z.int(), different: z.int(), unknown: z.int() })
    .nullable()
    .describe('Numbers of its buckets by their last comparison with the other site.'),
  problems: z.array(text),
  conflicts: z
    .array(named('SiteConflict', { at: time, what: text }))
    .describe('The last changes that both sites had made at the same time.'),
});

export const pair = named('SitePair', {
  name: text.describe('The other site.'),
  endpoint: text,
  paired_at: time,
  is_ending: z.boolean(),
  is_restored: z
    .boolean()
    .describe(
      'Whether this site has gone back to a backup or a snapshot, and has yet to get what it has lost.',
    ),
  needs_confirmation: z
    .boolean()
    .describe('Whether this store was copied, moved or restored, and sends nothing until it is confirmed.'),
  delete_versions: z.boolean(),
  read_through: z.boolean(),
  compare_interval_seconds: z.int(),
  compare_sample: z.number(),
  expire_versions_days: z.int(),
  error: text
    .nullable()
    .describe("Why the other site can't be asked now, or why the last exchange has failed."),
  last_exchange_at: time.nullable(),
  identities_equal: z.boolean().nullable().describe("Null if the other site can't be asked."),
  settings_equal: z.boolean().nullable().describe('The same for the buckets and their settings.'),
  has_older_release: z
    .boolean()
    .describe(
      'Whether the other site has a release before 0.20. The sites can then have different current versions.',
    ),
  left_out: z.array(text).describe("This site's buckets that serve a directory, and aren't replicated."),
  here: side,
  there: side,
});

export type PairRequest = z.output<typeof pairRequest>;
export type SitePair = Json<typeof pair>;
export type SiteState = Json<typeof side>;
