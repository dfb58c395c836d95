import { z } from 'zod';
import { named, text, type Json } from '../schema.ts';

export const remoteName = text.regex(
  /^[A-Za-z0-9][\w.-]{0,62}$/,
  "expected up to 63 letters, digits, '.', '_' and '-', beginning with a letter or digit",
);

export const remoteSettings = z.strictObject({
  endpoint: text.max(300).describe('URL of the S3 API, without a path.'),
  access_key_id: text.regex(/^[!-+\--~]{1,256}$/, 'expected ASCII without spaces and commas'),
  secret_access_key: text.min(1).max(1024),
  region: text
    .regex(/^[\w.-]{1,64}$/, 'expected a region such as us-east-1')
    .optional()
    .describe('Default for a new remote: the one that it asks for, else `us-east-1`.'),
  ca: text
    .max(256 * 1024)
    .nullable()
    .optional()
    .describe("Authorities to trust, as PEM. Null for the system's."),
  bandwidth: z
    .int()
    .min(100_000, 'expected at least 100KB/s')
    .nullable()
    .optional()
    .describe('Bytes per second for the background transfers of all gateways. Null for no limit.'),
});

export const remote = named('Remote', {
  name: text,
  endpoint: text,
  region: text,
  access_key_id: text,
  has_ca: z.boolean(),
  bandwidth: z.int().nullable().describe('Bytes per second.'),
  used_by: z.array(text).describe('What keeps it from being removed.'),
});

export const test = named('RemoteTest', {
  ok: z.boolean(),
  buckets: z.array(text).describe('The buckets that the key can see.'),
  problem: text.nullable().describe('The error of the request that failed.'),
  advice: text.nullable().describe('Its likely cause, and what to change.'),
  notes: z.array(text).optional().describe("What else needs attention in the remote's tiers."),
});

export type Remote = Json<typeof remote>;
export type RemoteTest = Json<typeof test>;
export type RemoteFields = Json<typeof remoteSettings>;
