/** Notes of a migration that are true in only one dialect. Stored notes are found by these words, so they must not change. */
import type { Dialect } from '../../base/dialect/dialect.ts';

export const policyNotes = {
  anonymousDeny: 'denies only anonymous callers, but an Allow that you add here also lets users in',
  alsoForUsers: 'what anybody may do without a key, users may here also do with theirs',
  withoutVersions:
    'public access covers versions only where the policy names their actions, such as s3:GetObjectVersion',
  withVersions: 'in the dialect minio, public access also covers old versions',
} as const;

/** Returns the notes that are true now. The others stay stored, because the dialect can change back. */
export function notesInForce(notes: readonly string[], dialect: Dialect): string[] {
  const outdated = [
    ...(dialect.bucketPolicies ? [policyNotes.anonymousDeny, policyNotes.alsoForUsers] : []),
    dialect.policyMeaning ? policyNotes.withoutVersions : policyNotes.withVersions,
  ];
  return notes.filter((note) => !outdated.some((end) => note.endsWith(end)));
}
