/** Notes of a migration that code relies on. Stored notes are found by these words, so they must not change. */
import type { Dialect } from '../../base/dialect/dialect.ts';

/** These are true in only one dialect. */
export const policyNotes = {
  anonymousDeny: 'denies only anonymous callers, but an Allow that you add here also lets users in',
  alsoForUsers: 'what anybody may do without a key, users may here also do with theirs',
  withoutVersions:
    'public access covers versions only where the policy names their actions, such as s3:GetObjectVersion',
  withVersions: 'in the dialect minio, public access also covers old versions',
} as const;

const aboutKeys = 'keys: ';
/** Earlier releases have stored other words after this. */
const hiddenKeysStart = `${aboutKeys}MinIO `;
const maxNamedFolders = 20;

/** Each migration from a running MinIO has this note, because no request tells whether a key hides others. */
export const hiddenKeysNote =
  `${hiddenKeysStart}doesn't list a/b while a has a version or a delete marker, so such keys are unchecked and can be left behind. ` +
  "If you have any, read each of them here before you verify, or move from MinIO's disks, which finds them all";

export function isFromRunningMinio(notes: readonly string[]): boolean {
  return notes.some((note) => note.startsWith(hiddenKeysStart));
}

/** Returns whether a note names keys that no verification covers. */
export function isAboutUncheckedKeys(note: string): boolean {
  return note.startsWith(aboutKeys);
}

/** Adds that there are keys below the key `parent`, of which MinIO may hide more. */
export function withUncheckedFolder(notes: readonly string[], parent: string): string[] {
  const named = `${aboutKeys}${JSON.stringify(`${parent}/`)} is unchecked: it has keys, and the key ${JSON.stringify(parent)} can hide more of them`;
  const isFull = notes.filter(isAboutUncheckedKeys).length > maxNamedFolders && !notes.includes(named);
  return [
    ...new Set([...notes, isFull ? `${aboutKeys}more folders are unchecked than are named here` : named]),
  ];
}

/** Returns the notes that are true now. The others stay stored, because the dialect can change back. */
export function notesInForce(notes: readonly string[], dialect: Dialect): string[] {
  const outdated = [
    ...(dialect.bucketPolicies ? [policyNotes.anonymousDeny, policyNotes.alsoForUsers] : []),
    dialect.policyMeaning ? policyNotes.withoutVersions : policyNotes.withVersions,
  ];
  return notes
    .filter((note) => !outdated.some((end) => note.endsWith(end)))
    .map((note) => (note.startsWith(hiddenKeysStart) ? hiddenKeysNote : note));
}
