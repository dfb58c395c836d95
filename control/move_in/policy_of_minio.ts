/** Translates a bucket policy of MinIO, which binds only anonymous callers there. */
import {
  concernsMc,
  listOf,
  onlyForAnonymous,
  plainForm,
  type StatementJson,
} from '../../auth/policy/anonymous_only.ts';
import { translatePolicy } from '../../auth/policy/minio/policy.ts';
import { policyNotes } from '../../backend/migration/notes.ts';

interface Options {
  readonly bucket: string;
  readonly note: (text: string) => void;
}

/** Returns, for each statement of MinIO, the statements that stand for it here. */
export function fromMinio(theirs: readonly StatementJson[], { bucket, note }: Options): StatementJson[][] {
  const exact = theirs.map((one, at) =>
    translate(one, {
      bucket,
      note: (text) => {
        note(`statement ${at + 1} ${text}`);
      },
    }),
  );
  const all = exact.flat();
  const notes = new Set<string>();
  const ours = exact.map((parts, at) =>
    parts.map((one) => {
      const plain = plainForm(one, all);
      if (plain === undefined) {
        if (one.Effect === 'Deny') notes.add(`statement ${at + 1} ${policyNotes.anonymousDeny}`);
        if (concernsMc(one))
          notes.add(
            `statement ${at + 1} is limited to anonymous callers by a condition, so mc anonymous set is refused; edit the policy as JSON`,
          );
        return one;
      }
      const named = [...listOf(plain.Action), ...listOf(theirs[at]?.Action)];
      const Action = listOf(one.Action).filter((action) => named.includes(action));
      notes.add(policyNotes.alsoForUsers);
      if (Action.length < listOf(one.Action).length) notes.add(policyNotes.withoutVersions);
      return { Sid: theirs[at]?.Sid, ...plain, Action };
    }),
  );
  for (const text of notes) note(text);
  return ours;
}

function translate({ Principal, ...rest }: StatementJson, { bucket, note }: Options): StatementJson[] {
  // MinIO reads a principal as a pattern, so a Deny is kept if it may match.
  if (!isEverybody(Principal) && !(rest.Effect === 'Deny' && /"\*+"/.test(JSON.stringify([Principal])))) {
    note('is left out, because it names users; MinIO ignores it too');
    return [];
  }
  const { document, notes, hasDeny } = translatePolicy(
    { Statement: [rest] },
    { hasOwnUsers: true, isOfBucket: true, problemOf: () => undefined },
  );
  // What can't be read is translated into a Deny of everything. An Allow needs no such caution.
  if (hasDeny && rest.Effect === 'Allow') {
    note("is left out, because it has a field that s3d doesn't know");
    return [];
  }
  for (const text of notes) note(text.replace(/^statement 1 /, ''));
  if (document === undefined) return [];
  const whole = [`arn:aws:s3:::${bucket}`, `arn:aws:s3:::${bucket}/*`];
  return (JSON.parse(document) as { Statement: StatementJson[] }).Statement.map((one) =>
    onlyForAnonymous(listOf(one.Resource).includes('*') ? { ...one, Resource: whole } : one),
  );
}

export function isEverybody(principal: unknown): boolean {
  return [(principal as { AWS?: unknown } | null | undefined)?.AWS ?? principal].flat().includes('*');
}

/** Joins statements that differ only in their resources, because long lists of actions would exceed the limit of size. */
export function joined(statements: readonly StatementJson[]): StatementJson[] {
  const alike = Map.groupBy(statements, (one, at) =>
    one.Condition === undefined || one.Resource === undefined
      ? at
      : JSON.stringify({ ...one, Resource: undefined }),
  );
  return [...alike.values()].map((group) =>
    group.reduce((sum, one) => ({
      ...sum,
      Resource: [...new Set([sum.Resource, one.Resource].flatMap(listOf))],
    })),
  );
}
