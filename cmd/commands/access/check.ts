import type { Answer } from '../../../admin/api.ts';
import { exitCodes } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { AdminClient } from '../client/admin_client.ts';

/** `s3d admin access check`. */
export async function check(call: Call): Promise<number> {
  const client = await AdminClient.open(call);
  const mend = call.has('mend');
  const finding = mend
    ? 'these statements are removed; open the public folders again with mc anonymous set'
    : 'mc could not edit these statements, so they may allow more than you meant; -mend removes them';
  let count = 0;
  let mayBeOpen = false;
  let marker: string | undefined;
  do {
    const page = await client.call('POST /access/check', { body: { mend, marker } });
    if (marker === undefined) mayBeOpen = printIdlePolicies(call, page);
    for (const found of page.buckets)
      call.output.listing(found, [
        `${found.bucket}: ${finding}`,
        ...found.statements.map((one) => `  ${one}`),
      ]);
    count += page.buckets.length;
    marker = page.next_marker ?? undefined;
  } while (marker !== undefined);
  if (count === 0) call.output.note('no bucket has a moved policy that mc has edited wrongly');
  return (count === 0 || mend) && !mayBeOpen ? exitCodes.ok : exitCodes.failure;
}

/** Returns whether one of the policies opens access, or the gateway can't tell. */
function printIdlePolicies({ output }: Call, page: Answer<'POST /access/check'>): boolean {
  const { idle_policies: policies, unlisted_policies: unlisted = 0 } = page;
  if (policies === undefined) {
    output.warn("this gateway doesn't look for statements that never apply; upgrade it");
    return true;
  }
  for (const found of policies) {
    const effect = found.opens_access
      ? 'access may be wider than meant'
      : 'this opens no access, but may deny too much';
    output.listing(found, [`${found.policy}: ${effect}`, ...found.warnings.map((one) => `  ${one}`)]);
  }
  if (policies.length === 0) output.note('no statement was found that never applies');
  if (unlisted > 0) output.note(`and ${unlisted} more; correct these policies, and run the command again`);
  return policies.some((found) => found.opens_access);
}
