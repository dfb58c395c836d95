/** Translates the bucket policy of another store. The result opens nothing that the original kept closed. */
import { z } from 'zod';
import type { StatementJson } from '../../auth/policy/anonymous_only.ts';
import { S3Error } from '../../s3/errors.ts';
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

/** Condition keys and variables whose values are identities or networks of the other store. */
const foreignKey =
  /(?:"|\$\{)(?:aws:(?:principal(?!type)|user(?:id|name)|source(?!ip)|vpc|resource(?:account|org))|s3:(?:resourceaccount|dataaccesspoint)|jwt:|ldap:)/i;

interface Origin {
  readonly product: Product;
  readonly bucket: string;
  /** Called for each difference. */
  readonly note: (text: string) => void;
}

/**
 * Returns the policy for the bucket here, or undefined if no statement remains.
 * @throws S3Error MalformedPolicy if a `Deny` can be neither kept nor left out
 */
export function carriedPolicy(text: string, origin: Origin): string | undefined {
  const { Statement: theirs, ...rest } = parsePolicy(text);
  if (origin.product === 'minio')
    return documentOf({ Version: '2012-10-17' }, joined(fromMinio(theirs, origin).flat()));
  const ours = theirs.filter((one, i) => {
    const reason = whyForeign(one, origin.product);
    if (reason === undefined) return true;
    // Without it, users would gain rights. With it, it would bind nobody or everybody.
    if (one.Effect === 'Deny')
      throw new S3Error('MalformedPolicy', `statement ${i + 1} denies, and ${reason}`);
    origin.note(`statement ${i + 1} is left out, because it ${reason}`);
    return false;
  });
  return ours.length === theirs.length ? text : documentOf(rest, ours);
}

function parsePolicy(text: string): z.output<typeof policy> {
  try {
    return policy.parse(JSON.parse(text));
  } catch (error) {
    if (!(error instanceof SyntaxError || error instanceof z.ZodError)) throw error;
    throw new S3Error('MalformedPolicy', 'the document is not a policy');
  }
}

function documentOf(head: object, statements: readonly StatementJson[]): string | undefined {
  return statements.length === 0 ? undefined : JSON.stringify({ ...head, Statement: statements });
}

function whyForeign(one: Statement, product: Product): string | undefined {
  if (!isEverybody(one.Principal) || foreignKey.test(JSON.stringify(one)))
    return 'names users, accounts or networks of the source';
  const hasWildcard = /[*?]/.test(JSON.stringify(one['Action'] ?? '*'));
  if (product === 'seaweedfs' && one.Effect === 'Allow' && hasWildcard)
    return 'has a wildcard for actions, which allows more here';
  return undefined;
}
