/** Translates the bucket policy of another store. The result opens nothing that the original kept closed. */
import { z } from 'zod';
import type { StatementJson } from '../../auth/policy/anonymous_only.ts';
import { policyNotes } from '../../backend/migration/notes.ts';
import type { Dialect } from '../../base/dialect/dialect.ts';
import { S3Error } from '../../s3/errors.ts';
import { acceptedParts } from '../../s3/settings/parts.ts';
import type { MigrationSource } from '../../s3/settings/setting.ts';
import { fromMinio, isEverybody, joined } from './policy_of_minio.ts';
import type { Product } from './source_bucket.ts';

const statement = z.looseObject({
  Effect: z.enum(['Allow', 'Deny']),
  Principal: z.unknown().optional(),
  Resource: z.union([z.string(), z.array(z.string())]).optional(),
  Condition: z.record(z.string(), z.record(z.string(), z.unknown())).optional(),
});
type Statement = z.output<typeof statement>;
const policy = z.looseObject({ Statement: z.preprocess((json) => [json].flat(), z.array(statement)) });

/** Statements are compared in pairs, so larger documents are not read. Stores accept 20 KiB. */
const maxSourceLength = 64 * 1024;

/** Condition keys and variables whose values are identities or networks of the other store. */
const foreignKey =
  /(?:"|\$\{)(?:aws:(?:principal(?!type)|user(?:id|name)|source(?!ip)|vpc|resource(?:account|org))|s3:(?:resourceaccount|dataaccesspoint)|jwt:|ldap:)/i;

interface Origin extends Pick<MigrationSource, 'note' | 'problemOf'> {
  readonly product: Product;
  readonly bucket: string;
  /** Default: `aws`. */
  readonly dialect?: Dialect | undefined;
}

/**
 * Returns the policy for the bucket here, or undefined if no statement remains.
 * @throws S3Error MalformedPolicy if a `Deny` can be neither kept nor left out
 */
export async function carriedPolicy(text: string, origin: Origin): Promise<string | undefined> {
  const { Statement: theirs, ...head } = parsePolicy(text);
  const isMinio = origin.product === 'minio';
  const readsAsMinio = origin.dialect?.policyMeaning === true;
  if (readsAsMinio && !isMinio) refuseOtherMeaning(theirs, origin);
  const isTranslated = isMinio && !readsAsMinio;
  const asTheyAre = (): StatementJson[][] =>
    isMinio ? theirs.map((one) => [one]) : withoutForeign(theirs, origin);
  const parts = (isTranslated ? fromMinio(theirs, origin) : asTheyAre())
    .map((statements, at) => ({ name: `statement ${at + 1}`, statements }))
    .filter(({ statements }) => statements.length > 0);
  const documentOf = (some: Readonly<typeof parts>): string => {
    const Statement = parts.filter((part) => some.includes(part)).flatMap(({ statements }) => statements);
    return JSON.stringify(
      isTranslated
        ? { Version: '2012-10-17', Statement: joined(Statement).map(principalFirst) }
        : { ...head, Statement },
    );
  };
  const denies = parts.filter(({ statements }) => statements[0]?.Effect === 'Deny');
  for (const deny of denies) {
    const problem = await origin.problemOf(documentOf([deny]));
    if (problem !== undefined)
      throw new S3Error('MalformedPolicy', `${deny.name} denies, and is refused: ${problem}`);
  }
  const allows = parts.filter((part) => !denies.includes(part));
  const kept = [
    ...denies,
    ...(await acceptedParts(allows, (some) => documentOf([...denies, ...some]), origin)),
  ];
  if (kept.length === 0) return undefined;
  return !isTranslated && kept.length === theirs.length ? text : documentOf(kept);
}

/** By this order, `widenedWarning` tells a translation from those of earlier releases. */
function principalFirst({ Sid, Effect, Principal, ...rest }: StatementJson): StatementJson {
  return { Sid, Effect, Principal, ...rest };
}

/** The policy of another product has AWS's meaning. */
function refuseOtherMeaning(theirs: readonly Statement[], { note }: Origin): void {
  const at = theirs.findIndex(({ Effect }) => Effect === 'Deny');
  if (at >= 0)
    throw new S3Error(
      'MalformedPolicy',
      `statement ${at + 1} denies, and would bind no users in the dialect minio`,
    );
  note(policyNotes.withVersions);
}

/** Returns a list for each statement, which is empty if it is left out. */
function withoutForeign(theirs: readonly Statement[], { product, note }: Origin): StatementJson[][] {
  return theirs.map((one, i) => {
    const reason = whyForeign(one, product);
    if (reason === undefined) return [one];
    // Without it, users would gain rights. With it, it would bind nobody or everybody.
    if (one.Effect === 'Deny')
      throw new S3Error('MalformedPolicy', `statement ${i + 1} denies, and ${reason}`);
    note(`statement ${i + 1} is left out, because it ${reason}`);
    return [];
  });
}

function parsePolicy(text: string): z.output<typeof policy> {
  if (text.length > maxSourceLength) throw new S3Error('MalformedPolicy', 'the document is too large');
  try {
    return policy.parse(JSON.parse(text));
  } catch (error) {
    if (!(error instanceof SyntaxError || error instanceof z.ZodError)) throw error;
    throw new S3Error('MalformedPolicy', 'the document is not a policy');
  }
}

function whyForeign(one: Statement, product: Product): string | undefined {
  if (!isEverybody(one.Principal) || foreignKey.test(JSON.stringify(one)))
    return 'names users, accounts or networks of the source';
  const hasWildcard = /[*?]/.test(JSON.stringify(one['Action'] ?? '*'));
  if (product === 'seaweedfs' && one.Effect === 'Allow' && hasWildcard)
    return 'has a wildcard for actions, which allows more here';
  return undefined;
}
