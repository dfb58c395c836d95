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
  let marker: string | undefined;
  do {
    const page = await client.call('POST /access/check', { body: { mend, marker } });
    for (const found of page.buckets)
      call.output.listing(found, [
        `${found.bucket}: ${finding}`,
        ...found.statements.map((one) => `  ${one}`),
      ]);
    count += page.buckets.length;
    marker = page.next_marker ?? undefined;
  } while (marker !== undefined);
  if (count === 0) call.output.note('no bucket has a moved policy that mc has edited wrongly');
  return count === 0 || mend ? exitCodes.ok : exitCodes.failure;
}
