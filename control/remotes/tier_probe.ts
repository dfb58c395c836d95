import type { EngineContext } from '../../backend/engine/context.ts';
import { readTierHealth } from '../../backend/engine/tiers/tiers.ts';
import { checkSample } from '../../backend/engine/tiers/version_check.ts';
import type { RemoteTest } from './shapes.ts';

/** Reads a little of each tier at a remote, or in one of its buckets. Returns the fields of the test that this changes. */
export async function probeTiers(
  engine: EngineContext,
  { remote, bucket }: { readonly remote: string; readonly bucket: string | undefined },
): Promise<Partial<RemoteTest>> {
  const notes: string[] = [];
  for (const { name, check, ownershipProblem, ...place } of await readTierHealth(engine)) {
    if (place.remote !== remote || place.bucket !== (bucket ?? place.bucket)) continue;
    if (check.state === 'damaged') return { ok: false, problem: `tier ${name}: ${check.problem}` };
    const problem = await checkSample(engine, name);
    if (problem !== undefined) {
      const advice = `the remote must have all objects of bucket ${place.bucket}; 's3d admin tier check ${name}' finds those that it lacks`;
      return { ok: false, problem: `tier ${name}: ${problem}`, advice };
    }
    for (const note of [check.problem, ownershipProblem])
      if (note !== undefined) notes.push(`tier ${name}: ${note}`);
  }
  return notes.length === 0 ? {} : { notes };
}
