/** Reads what the token of an OIDC provider says for a role: tags, the source identity, and claims for its trust policy. */
import { z } from 'zod';
import type { ConditionValues } from '../../auth/policy/conditions.ts';
import type { SessionTag } from '../credentials/tokens.ts';
import type { Claims } from '../providers/issuer.ts';
import { QueryError } from '../query/errors.ts';
import { isSameName, limits, tagRule } from '../store/checks.ts';
import { sessionNameRule } from './requests.ts';

const tagsName = 'https://aws.amazon.com/tags';
const flatTagPrefix = `${tagsName}/principal_tags/`;
const sourceIdentityName = 'https://aws.amazon.com/source_identity';

const tagText = z.string().regex(tagRule.pattern);
const tagValue = tagText.max(tagRule.valueLength);
const tagsObject = z.object({
  principal_tags: z
    .record(tagText.min(1).max(tagRule.keyLength), z.union([tagValue, z.array(tagValue)]))
    .default({}),
  transitive_tag_keys: z.array(z.string()).default([]),
});
/** The flat claims, and the nested one. */
const tagForms = z.array(tagsObject).max(2);

/** https://docs.aws.amazon.com/IAM/latest/UserGuide/id_session-tags.html#id_session-tags_adding-assume-role-idp */
export function tagsOf(claims: Claims): SessionTag[] {
  const flat = {
    principal_tags: Object.fromEntries(
      Object.entries(claims)
        .filter(([name]) => name.startsWith(flatTagPrefix))
        .map(([name, value]) => [name.slice(flatTagPrefix.length), value]),
    ),
    transitive_tag_keys: [claims[`${tagsName}/transitive_tag_keys`] ?? []].flat(),
  };
  // Keycloak puts the nested object into a list.
  const { data } = tagForms.safeParse([flat, claims[tagsName] ?? []].flat());
  if (data !== undefined) {
    const transitive = data.flatMap((form) => form.transitive_tag_keys);
    // A tag that is in both forms counts once, with its nested value.
    const byKey = new Map(data.flatMap((form) => Object.entries(form.principal_tags)));
    const tags = [...byKey].flatMap(([key, values]) => [values].flat().map((value) => ({ key, value })));
    if (tags.length <= limits.tags && !tags.some(({ key }) => /^aws:/i.test(key)))
      return tags.map((tag) => ({
        ...tag,
        isTransitive: transitive.some((key) => isSameName(key, tag.key)),
      }));
  }
  throw new QueryError(
    'InvalidIdentityToken',
    `The token may have ${limits.tags} tags, with keys of up to 128 and values of up to 256 plain characters, and no key that begins with aws:.`,
  );
}

export function sourceIdentityOf(claims: Claims): string | undefined {
  const { min, max, pattern } = sessionNameRule;
  const { success, data } = z
    .string()
    .min(min)
    .max(max)
    .regex(pattern)
    .nullish()
    .safeParse(claims[sourceIdentityName]);
  if (success) return data ?? undefined;
  throw new QueryError(
    'InvalidIdentityToken',
    `The claim ${sourceIdentityName} must have ${min} to ${max} letters, digits or characters of _+=,.@-.`,
  );
}

/**
 * Returns the values of the keys `ISSUER:CLAIM`. An unverified email address gives two readings, with and without it.
 * The trust policy must allow both, so such an address can keep its owner out, but never let anybody in.
 * @param prefix `ISSUER:` in lower case
 */
export function claimReadings(claims: Claims, prefix: string): [ConditionValues, ...ConditionValues[]] {
  const whole: ConditionValues = (key) => {
    if (!key.startsWith(prefix)) return undefined;
    const name = key.slice(prefix.length);
    return claimTexts(claims, name === 'oaud' ? 'aud' : name);
  };
  const isUnverified = claimTexts(claims, 'email_verified').some((text) => text.toLowerCase() !== 'true');
  return isUnverified ? [whole, (key) => (key === `${prefix}email` ? undefined : whole(key))] : [whole];
}

const maxDepth = 16;

/** Returns the values of a claim. Its path is in lower case, as condition keys are, and has dots between nested names. */
export function claimTexts(claims: unknown, path: string, depth = 0): string[] {
  if (typeof claims !== 'object' || claims === null || depth > maxDepth) return [];
  return Object.entries(claims).flatMap(([field, value]: [string, unknown]) => {
    const name = field.toLowerCase();
    if (path.startsWith(`${name}.`)) return claimTexts(value, path.slice(name.length + 1), depth + 1);
    return name === path
      ? [value]
          .flat()
          .filter((one) => typeof one !== 'object' && one !== '')
          .map(String)
      : [];
  });
}
