import { isGapOfTranslation, originalOf } from '../../auth/policy/minio/documents.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import type { Dialect } from '../../base/dialect/dialect.ts';
import { allDocuments } from '../../iam/store/documents.ts';

/** Returns the notes of the users' import, without those on gaps of a translation whose original decides now. */
export async function userNotesInForce(
  notes: readonly string[],
  { users, dialect }: { readonly users: GlobalState; readonly dialect: Dialect },
): Promise<string[]> {
  const gaps = new Set(dialect.policyMeaning ? notes.filter(isGapOfTranslation) : []);
  if (gaps.size === 0) return [...notes];
  const subjects = new Set([...gaps].map(subjectOf));
  const hasOriginal = new Map<string | undefined, boolean>();
  for await (const { source, text } of allDocuments(users)) {
    const subject = subjectOf(source);
    // A note names no account, so every policy of that name must have its original.
    if (subject === undefined || !subjects.has(subject) || hasOriginal.get(subject) === false) continue;
    hasOriginal.set(subject, originalOf(JSON.parse(text) as Record<string, unknown>) !== undefined);
  }
  return notes.filter((note) => !gaps.has(note) || hasOriginal.get(subjectOf(note)) !== true);
}

function subjectOf(text: string): string | undefined {
  return /^(?:the policy of )?((?:policy|key) '[^']*') /.exec(text)?.[1];
}
