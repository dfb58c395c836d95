/**
 * Finds what the import of MinIO's users has left behind. It goes by the words of the stored notes, because stores that
 * moved in with an earlier release have nothing else.
 */
import { mapConcurrently } from '../../base/async/concurrently.ts';
import type { DirectoryView } from '../../iam/store/directory.ts';
import { isDn } from '../../iam/store/dn_groups.ts';
import { importableKeyId } from '../../iam/store/path_names.ts';

const maxNotes = 200;
export const maxNoteLength = 1000;
const lookupsAtOnce = 32;

const leftOut = /^(user|key|group|policy) '(.*?)' is left out, because (.*)$/s;
const withoutRights =
  /^((?:user|key|group|policy) '.*?') (?:gets no rights|doesn't get the .*, because the limit is|(?:has a policy that )?(?:allows nothing|denies everything until you rewrite it), because)/s;
/** Stands for notes that were not stored, and may be losses. */
const unlisted = /^(\d+) more are in the log/;

interface Loss {
  readonly subject: string;
  /** The loss is repaired while this access key exists. */
  readonly keyId?: string;
}

/** Returns the notes that are stored. Other notes don't displace those of losses. */
export function notesToStore(lines: readonly string[]): string[] {
  return [...Map.groupBy(lines, (line) => lossOf(line) !== undefined)].flatMap(([areLosses, all]) => {
    const notes = all.slice(0, maxNotes).map((line) => line.slice(0, maxNoteLength));
    if (all.length === notes.length) return notes;
    const rest = `${all.length - notes.length} ${areLosses ? 'more' : 'other notes'}`;
    return [...notes, `${rest} are in the log of the first start`];
  });
}

/** Names what only MinIO's system folder has, such as `user 'svc:ci'`. */
export async function userLosses(
  notes: readonly string[],
  directory: Pick<DirectoryView, 'keyHolder'>,
): Promise<string[]> {
  const losses = notes.flatMap((note) => lossOf(note) ?? []);
  const open = await mapConcurrently(losses, lookupsAtOnce, async ({ subject, keyId }) =>
    keyId !== undefined && (await directory.keyHolder(keyId)) !== undefined ? [] : [subject],
  );
  return [...new Set(open.flat())];
}

function lossOf(note: string): Loss | undefined {
  const count = unlisted.exec(note)?.[1];
  if (count !== undefined) return { subject: `up to ${count} that only the log of the first start names` };
  const holder = withoutRights.exec(note)?.[1];
  if (holder !== undefined) return { subject: `rights of ${holder}` };
  const [, kind, name = '', reason = ''] = leftOut.exec(note) ?? [];
  if (kind === undefined || reason === 'it has expired') return undefined;
  // MinIO records the policies of each login by OpenID. The next token names them again.
  if (kind === 'user' && reason.startsWith('it belongs to an OIDC provider') && !isDn(name)) return undefined;
  const subject = `${kind} '${name}'`;
  return ['user', 'key'].includes(kind) && importableKeyId.test(name)
    ? { subject, keyId: name }
    : { subject };
}
