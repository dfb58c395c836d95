/** The policy documents that entities hold, and the warnings about them. */
import { compiledDocument } from '../../auth/policy/compiled.ts';
import { isOnlyTheirs } from '../../auth/policy/minio/actions.ts';
import { sessionId } from '../../auth/policy/minio/documents.ts';
import { documentWarnings, type SignInFacts } from '../../auth/policy/warnings.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { scanPages } from '../../backend/state/state_rows.ts';
import type { EntityChange } from './audit.ts';
import type { Kind, ManagedPolicy, User } from './entities.ts';
import { decodeEntity, decodeUser, rowKeys } from './entity_rows.ts';
import { rowsPerLargePage } from './rows.ts';

interface HeldDocument {
  /** Such as `inline policy 'folder' of user 'ann'`. */
  readonly source: string;
  readonly kind: 'identity' | 'trust';
  readonly text: string;
}

/** An entity as it is stored, or as an import has it. */
interface Holder {
  readonly name: string;
  readonly inlinePolicies?: User['inlinePolicies'] | null | undefined;
  readonly trustPolicy?: string | null | undefined;
  readonly versions?: ManagedPolicy['versions'] | null | undefined;
  readonly defaultVersion?: number | null | undefined;
  readonly document?: string;
  readonly keys?: readonly {
    readonly accessKeyId: string;
    readonly terms?: { readonly policy?: unknown } | undefined;
  }[];
}

/** Returns the documents that are in force. A permissions boundary is a managed policy. */
function documentsOf(kind: Kind, holder: Holder): HeldDocument[] {
  const { inlinePolicies, trustPolicy, versions, defaultVersion, keys = [] } = holder;
  const subject = `${kind} '${holder.name}'`;
  const held = (source: string, text: unknown, as: HeldDocument['kind'] = 'identity'): HeldDocument[] =>
    typeof text === 'string' ? [{ source, kind: as, text }] : [];
  return [
    ...held(subject, holder.document ?? versions?.find(({ number }) => number === defaultVersion)?.document),
    ...held(`the trust policy of ${subject}`, trustPolicy, 'trust'),
    ...(inlinePolicies ?? []).flatMap(({ name, document }) =>
      held(`inline policy '${name}' of ${subject}`, document),
    ),
    ...keys.flatMap(({ accessKeyId, terms }) =>
      held(`the policy of key '${accessKeyId}' of ${subject}`, terms?.policy),
    ),
  ];
}

/** Returns whether a policy, or an inline policy of a group, has a Deny. */
export function hasOwnDeny(kind: Kind, holder: Holder): boolean {
  return documentsOf(kind, holder).some((held) =>
    compiledDocument(held.text, held.kind).statements.some(({ effect }) => effect === 'Deny'),
  );
}

/** Returns whether a change adds a policy that releases before format 10 refuse, or read with another meaning. */
export function addsMinioTerms({ kind, before, after }: EntityChange): boolean {
  const known = new Set(before && documentsOf(kind, before).map(({ text }) => text));
  return (after === undefined ? [] : documentsOf(kind, after)).some(({ text, kind: as }) => {
    if (known.has(text)) return false;
    const policy = compiledDocument(text, as);
    if (policy.asAws === null || text.includes(sessionId)) return true;
    return (policy.asAws ?? policy).statements.some(({ effect, namedActions }) =>
      namedActions.some((action) => (effect === 'Deny' ? isOnlyTheirs(action) : /FanOut$/i.test(action))),
    );
  });
}

function warningsOf({ source, kind, text }: HeldDocument, signIn: SignInFacts | undefined): string[] {
  return documentWarnings(text, { kind, signIn }).map((warning) => `${source}: ${warning}`);
}

/** Yields the warnings about the documents of an import. */
export function* importedDocumentWarnings(
  lists: Partial<Record<'users' | 'groups' | 'roles' | 'policies', readonly Holder[]>>,
  signIn: SignInFacts | undefined,
): Generator<string> {
  const byKind = { policy: lists.policies, group: lists.groups, role: lists.roles, user: lists.users };
  for (const [kind, holders = []] of Object.entries(byKind)) {
    for (const document of holders.flatMap((holder) => documentsOf(kind as Kind, holder)))
      yield* warningsOf(document, signIn);
  }
}

/** Yields the warnings about the documents that a transaction puts in force. */
export function* changeWarnings(
  changes: readonly EntityChange[],
  signIn: SignInFacts,
): Generator<{ readonly accountId: string; readonly warning: string }> {
  for (const { kind, before, after } of changes) {
    if (after === undefined) continue;
    const known = new Set(before && documentsOf(kind, before).map(({ text }) => text));
    for (const document of documentsOf(kind, after).filter(({ text }) => !known.has(text)))
      yield* warningsOf(document, signIn).map((warning) => ({ accountId: after.accountId, warning }));
  }
}

/** Returns a text that every transaction changes. */
export async function changeMark(state: GlobalState): Promise<string> {
  return Buffer.from((await state.get('users', Buffer.from(rowKeys.lastChange))) ?? []).toString('hex');
}

/** Yields the documents of all accounts. Unlike the directory's readers, it keeps only one page of rows in memory. */
export async function* allDocuments(state: GlobalState): AsyncGenerator<HeldDocument> {
  async function* rows(prefix: string): AsyncGenerator<Uint8Array> {
    const scan = { table: 'users', prefix: Buffer.from(prefix), limit: rowsPerLargePage } as const;
    for await (const { items } of scanPages(state, scan)) yield* items.map(({ value }) => value);
  }
  let userIds: ReadonlySet<string | undefined> | undefined;
  for (const kind of ['policy', 'group', 'role', 'user'] as const) {
    for await (const row of rows(rowKeys.entities(kind))) {
      const { entity } = decodeEntity(kind, row);
      for (const document of documentsOf(kind, entity)) {
        if (kind === 'user') {
          // Only extended users have documents, and each exists only while it has its placeholder.
          userIds ??= new Set(
            await Array.fromAsync(rows(rowKeys.user('')), (one) => decodeUser(one).placeholderOf),
          );
          if (!userIds.has(entity.id)) break;
        }
        yield { ...document, source: `${document.source} in account '${entity.accountId}'` };
      }
    }
  }
}
