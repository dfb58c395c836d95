import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { UpdateObjectRequest } from '../backend.ts';
import { BackendError } from '../errors.ts';
import { dayMs, inBucket, Site, unreachable } from './testing/site.ts';

const actions = [
  'put',
  'put',
  'parts',
  'delete',
  'tag',
  'hold',
  'retain',
  'retain',
  'send',
  'send',
  'send',
  'restart',
] as const;
const faults = [
  'none',
  'none',
  'partition',
  'lost request',
  'lost answer',
  'crash',
  'write meanwhile',
] as const;

interface Step {
  readonly action: (typeof actions)[number];
  readonly fault: (typeof faults)[number];
  readonly atSecond: boolean;
  readonly key: string;
  readonly choice: number;
}

const steps: fc.Arbitrary<Step[]> = fc.array(
  fc.record({
    action: fc.constantFrom(...actions),
    fault: fc.constantFrom(...faults),
    atSecond: fc.boolean(),
    key: fc.constantFrom('a', 'a', 'a/ü +'),
    choice: fc.nat(59),
  }),
  { minLength: 50, maxLength: 60 },
);
const runs = { numRuns: 6, endOnFailure: true };

/** What clients were promised. */
class Model {
  readonly contents: string[] = [];
  /** Latest end of a COMPLIANCE retention, by version ID. */
  readonly complianceMs = new Map<string, number>();

  async apply(site: Site, step: Step): Promise<void> {
    const { action, key, choice } = step;
    if (action === 'send') return this.#send(site, step);
    if (action === 'restart') return site.restart();
    if (action === 'tag' || action === 'hold' || action === 'retain') return this.#update(site, step);
    // Equal contents are common, so that an ETag can't tell versions apart.
    const content = action === 'delete' ? '(marker)' : String(choice % 3);
    if (action === 'delete') await site.engine.deleteObject({ ...inBucket, key });
    else if (action === 'parts') await site.putParts(key, [content]);
    else await site.put(key, content);
    this.contents.push(`${key}=${content}`);
  }

  async #update(site: Site, { action, choice }: Step): Promise<void> {
    // Both sites choose among the oldest versions, so that their changes meet.
    const version = (await site.history()).filter(({ deleteMarker }) => !deleteMarker).at(-1 - (choice % 2));
    if (version === undefined) return;
    const { key, versionId } = version;
    const untilMs = Date.UTC(2030, 0, 1) + choice * dayMs;
    const mode = choice % 5 === 0 ? 'COMPLIANCE' : 'GOVERNANCE';
    let change: Partial<UpdateObjectRequest> = { retention: choice % 5 === 1 ? 'none' : { mode, untilMs } };
    if (action === 'tag') change = { tags: new Map(choice % 3 === 0 ? [] : [['n', String(choice)]]) };
    if (action === 'hold') change = { legalHold: choice % 3 === 0 };
    try {
      await site.engine.updateObject({
        ...inBucket,
        key,
        versionId,
        ...change,
        bypassGovernance: inBucket.authorize,
      });
    } catch (error) {
      if (error instanceof BackendError && version.lock?.retention?.mode === 'COMPLIANCE') return;
      throw error;
    }
    if (action !== 'retain' || mode !== 'COMPLIANCE') return;
    this.complianceMs.set(versionId, Math.max(untilMs, this.complianceMs.get(versionId) ?? 0));
  }

  async #send(site: Site, step: Step): Promise<void> {
    const { fault, choice } = step;
    let writes = 0;
    let restarting: Promise<void> | undefined;
    const applying: Promise<Response>[] = [];
    site.network = async ({ method }, apply) => {
      const isHit = method !== 'GET' && method !== 'HEAD' && writes++ === choice % 3;
      if (fault === 'partition' || (isHit && fault === 'lost request')) return unreachable();
      if (isHit && fault === 'write meanwhile') await this.#update(site, { ...step, action: 'tag' });
      if (restarting !== undefined) return unreachable();
      const answer = apply();
      applying.push(answer);
      await answer;
      if (isHit && fault === 'crash') restarting = site.restart();
      return isHit && (fault === 'lost answer' || fault === 'crash') ? unreachable() : answer;
    };
    await site.send();
    await Promise.all([restarting, ...applying]);
    site.network = undefined;
  }
}

async function drain(site: Site): Promise<void> {
  for (let sweeps = 0; sweeps < 3; sweeps++) await site.send();
  expect(await site.replicator.status()).toMatchObject([{ backlog: 0, failures: [] }]);
}

test('two sites with writes on both converge to equal histories', async () => {
  const skews = fc.constantFrom(0, 0, 1, -5000, 3_600_000);
  const property = fc.property(steps, skews, async (script, skewMs) => {
    await using first = await Site.open();
    await using second = await Site.open();
    first.connect(second);
    second.connect(first);
    for (const site of [first, second]) await site.setRules({ replicaModifications: true });
    const model = new Model();
    for (const step of script) {
      // Time passes only in sweeps, so without skew both sites write in the same millisecond.
      first.nowMs = Math.max(first.nowMs, second.nowMs - skewMs);
      second.nowMs = first.nowMs + skewMs;
      await model.apply(step.atSecond ? second : first, step);
    }
    // A longer GOVERNANCE is refused until the other site's COMPLIANCE has replaced it.
    for (const site of [first, second]) await site.send();
    await drain(first);
    await drain(second);

    expect(await first.backlog()).toBe(0);
    const history = await first.history();
    expect(await second.history()).toEqual(history);
    expect((await first.contents()).sort()).toEqual(model.contents.sort());
    for (const [id, untilMs] of model.complianceMs) {
      expect(history.find(({ versionId }) => versionId === id)?.lock?.retention).toEqual({
        mode: 'COMPLIANCE',
        untilMs,
      });
    }
    expect([...(await first.compare()), ...(await second.compare())]).toEqual([]);
  });
  await fc.assert(property, runs);
});

test('a store with its own IDs gets each version once and in order', async () => {
  const property = fc.property(steps, async (script) => {
    await using near = await Site.open();
    await using far = await Site.open();
    near.connect(far, 'other');
    await near.setRules({});
    const model = new Model();
    for (const step of script) await model.apply(near, step);
    await drain(near);

    const seen = async (site: Site): Promise<unknown[]> =>
      (await site.history()).map(({ key, body, etag, tags, lock }) => [
        key,
        body,
        etag,
        tags,
        lock?.retention,
        lock?.legalHold === true,
      ]);
    expect(await seen(far)).toEqual(await seen(near));
    expect(await near.compare()).toEqual([]);
  });
  await fc.assert(property, runs);
});
