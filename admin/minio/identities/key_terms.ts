/** The fields of a service account, as the terms of a key. */
import { z } from 'zod';
import type { NamedPolicy } from '../../../auth/credentials.ts';
import { shownPolicy } from '../../../auth/policy/minio/documents.ts';
import { unnamedKey } from '../../../iam/minio/plan.ts';
import type { KeyTerms } from '../../../iam/store/entities.ts';
import { invalidArgument, type MinioCall } from '../call.ts';
import { documentFor } from './policies.ts';

const maxDescriptionLength = 256;
const named = /^([^:]{0,32}):(?: |$)/;

export const nameField = z
  .string()
  .max(32)
  .regex(/^[^:]*$/, 'a name has no colon')
  .optional();
/** MinIO's clients write the year 1970, or the year 1, for a key that never expires. That becomes null. */
export const expiryField = z.iso
  .datetime({ offset: true })
  .transform((text) => (Date.parse(text) > 0 ? Date.parse(text) : null))
  .nullish();

interface Label {
  readonly name?: string | undefined;
  readonly description?: string | undefined;
}

/** A key has only a description, so the name stands before it. Without any terms, it would count as a plain key. */
export function descriptionOf({ name = '', description = '' }: Label): string {
  const text = name === '' && !named.test(description) ? description : `${name}: ${description}`.trimEnd();
  if (text.length > maxDescriptionLength || !text.isWellFormed())
    throw invalidArgument(`Name and description may have ${maxDescriptionLength - 2} characters together`);
  return text || unnamedKey;
}

export function labelOf({ description: text = unnamedKey }: KeyTerms = {}): Label {
  if (text === unnamedKey) return {};
  const [start = '', name = ''] = named.exec(text) ?? [];
  return { name: name || undefined, description: text.slice(start.length) || undefined };
}

/** Returns the document for a key's policy, null for one that leaves the key all rights of its user, or undefined for none. */
export function keyPolicyOf(call: MinioCall, json: unknown): string | null | undefined {
  if (json === undefined || json === null) return undefined;
  const isEmpty =
    typeof json === 'object' && Object.values(json).every((value) => value === '' || value === null);
  return isEmpty ? null : documentFor(call, json, 'key');
}

/** Returns one policy with the statements of all. */
export function joinedPolicy(all: readonly NamedPolicy['rights'][]): object {
  const Statement = all.flatMap((rights): unknown => {
    if (typeof rights === 'string') return (shownPolicy(rights) as { Statement?: unknown }).Statement ?? [];
    return rights.map(({ bucket, actions }) => ({
      Effect: 'Allow',
      Action: actions,
      Resource: [`arn:aws:s3:::${bucket}`, `arn:aws:s3:::${bucket}/*`],
    }));
  });
  return { Version: '2012-10-17', Statement };
}
