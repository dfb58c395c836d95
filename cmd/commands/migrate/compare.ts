import { counted } from '../../../base/text/counted.ts';
import { exitCodes } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { Selection } from './selection.ts';

/** `s3d admin migrate compare`. */
export async function compare(call: Call): Promise<number> {
  const selection = await Selection.of(call);
  let code: number = exitCodes.ok;
  for (const { bucket } of await selection.required()) {
    const counts = { compared: 0, different: 0, unknown: 0 };
    let marker: string | undefined;
    do {
      const page = await selection.client.call('GET /migrations/{bucket}/compare', {
        path: { bucket },
        query: { marker },
      });
      counts.compared += page.compared;
      for (const one of page.differences) {
        counts[one.kind] += 1;
        code = exitCodes.failure;
        call.output.listing(
          { bucket, ...one },
          `${bucket}/${one.key} (version ${one.version_id}): ${one.message}`,
        );
      }
      marker = page.next_marker ?? undefined;
    } while (marker !== undefined);
    call.output.listing(
      { bucket, ...counts },
      `${bucket}: ${counted(counts.compared, 'version')} from the source, ${counts.different} different, ${counts.unknown} unknown`,
    );
  }
  if (code !== exitCodes.ok)
    call.output.note('keep the source until you have fetched the versions that differ');
  return code;
}
