/** The JSON records of an archive. FORMAT.md describes them. */
import { z } from 'zod';
import { sha256Hex } from '../../auth/signature.ts';

export const archiveFormat = 1;

/** Headers that an archive may set. With others, such as `x-amz-acl`, it could use the rights of whoever imports it. */
export const preservedHeaders =
  /^(?:cache-control|content-(?:disposition|encoding|language|type)|expires|x-amz-(?:meta-[!#$%&'*+.^_`|~0-9a-z-]*|storage-class|website-redirect-location|server-side-encryption(?:-aws-kms-key-id)?))$/;

/** An empty key would address the bucket itself. */
const version = { key: z.string().min(1), version_id: z.string(), last_modified: z.string() };

/** Object lock of a version. `until` is a time in ISO 8601. */
const lock = z.object({
  retention: z.object({ mode: z.enum(['GOVERNANCE', 'COMPLIANCE']), until: z.iso.datetime() }).optional(),
  legal_hold: z.boolean().optional(),
});

export type Lock = z.infer<typeof lock>;

export const archiveRecord = z.discriminatedUnion('type', [
  z.object({
    type: z.literal('start'),
    format: z.int(),
    bucket: z.string(),
    versioned: z.boolean(),
    started: z.string(),
    object_lock: z.boolean().optional(),
    left_out: z.array(z.string().regex(/^[ -~]*$/)).optional(),
  }),
  z.object({
    type: z.literal('object'),
    ...version,
    path: z.string(),
    size: z
      .int()
      .min(0)
      .max(5 * 1024 ** 4),
    etag: z.string(),
    headers: z.record(z.string().regex(preservedHeaders), z.string()),
    tags: z.array(z.tuple([z.string(), z.string()])),
    lock: lock.optional(),
  }),
  z.object({ type: z.literal('digest'), sha256: z.string() }),
  z.object({ type: z.literal('delete_marker'), ...version }),
  z.object({ type: z.literal('skipped'), ...version, reason: z.string() }),
  z.object({ type: z.literal('end') }),
]);

export type ArchiveRecord = z.infer<typeof archiveRecord>;
export type RecordOf<Type extends ArchiveRecord['type']> = Extract<ArchiveRecord, { type: Type }>;

/** Returns the hash that covers a record and all records before it. */
export function nextChain(chain: string, record: unknown): string {
  return sha256Hex(chain + JSON.stringify(record));
}

/** Names a version in messages. */
export function describeVersion(record: { readonly key: string; readonly version_id: string }): string {
  return `${JSON.stringify(record.key)} (version ${record.version_id})`;
}
