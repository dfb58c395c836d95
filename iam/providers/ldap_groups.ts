/** Finds all groups of a person. A part of them is never returned, because a policy may have a Deny on any group. */
import type { Client } from 'ldapts';
import { ProviderError } from './errors.ts';

const maxGroups = 5000;
const maxSplits = 64;

/**
 * Returns the DNs of the entries that match a filter. OpenLDAP ends a search after 500 entries, even with paging, so a
 * longer list is read in ranges of `entryUUID` (RFC 4530).
 * @throws ProviderError NoRights if the whole list can't be read
 */
export async function findGroups(
  client: Client,
  { base, filter }: { readonly base: string; readonly filter: string },
): Promise<string[]> {
  const { SizeLimitExceededError } = await import('ldapts');
  const found = new Set<string>();
  let splits = 0;
  const read = async (range: string): Promise<void> => {
    try {
      // With a `sizeLimit`, ldapts would accept a list that the server has cut short.
      const { searchEntries } = await client.search(base, { filter: range, attributes: ['1.1'] });
      for (const { dn } of searchEntries) found.add(dn);
    } catch (error) {
      if (!(error instanceof SizeLimitExceededError)) throw error;
      await split(range);
    }
    if (found.size > maxGroups)
      throw new ProviderError(
        'NoRights',
        `you are in more than ${maxGroups} groups; an administrator must narrow group_base or group_filter`,
      );
  };
  const split = async (range: string): Promise<void> => {
    const { searchEntries: sample } = await client.search(base, {
      filter: range,
      attributes: ['entryUUID'],
      sizeLimit: maxGroups,
    });
    const ids = sample.map((entry) => String(entry['entryUUID']).toLowerCase()).sort();
    if (++splits > maxSplits || ids.length < 2 || !ids.every((id) => /^[\da-f-]{36}$/.test(id)))
      throw cutShort();
    // IDs often grow with time, and then all other entries come after the sample.
    const toMiddle = `(entryUUID<=${ids[Math.floor(ids.length / 2) - 1]})`;
    const toLast = `(entryUUID<=${ids.at(-1)})`;
    for (const part of [toMiddle, `(!${toMiddle})${toLast}`, `(!${toLast})`])
      await read(`(&${range}${part})`);
    // A server that can't order the IDs finds nothing in any range, and reports no error.
    if (!sample.every(({ dn }) => found.has(dn))) throw cutShort();
  };
  await read(filter);
  return [...found];
}

function cutShort(): ProviderError {
  return new ProviderError(
    'NoRights',
    'you are in more groups than the LDAP server returns for one search; an administrator must raise its size limit for bind_dn, or narrow group_base or group_filter',
  );
}
