import { createHash, randomBytes } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { Engine } from '../engine.ts';
import { authorize, bucket, get, metadata, once, owner, put, ring } from '../testing/encrypted_objects.ts';
import { openFixture, type Fixture } from '../testing/fixture.ts';

const [first, second] = ['11'.repeat(32), '22'.repeat(32)] as const;
/** Key files as docs/deploy/security.md describes them: before a rotation, and after its first, second and last step. */
const before = ring('a', { a: [first] });
const prepared = ring('a', { a: [first], b: [second] });
const switched = ring('b', { a: [first], b: [second] });
const after = ring('b', { b: [second] });

const objects = 40;
const maxRounds = 50;

let fixture: Fixture;
let gateways: LoadedGateway[] = [];

beforeEach(async () => {
  fixture = await openFixture({ encryption: { readKeyring: before, atRest: true, rotates: false } });
  await fixture.engine.createBucket({ bucket, owner, region: 'eu-test-1' });
});
afterEach(async () => {
  try {
    await Promise.allSettled(gateways.map((gateway) => gateway.stop()));
  } finally {
    await fixture.close();
  }
});

/** Gateway with clients that write through it until it is closed. */
class LoadedGateway {
  readonly name: string;
  /** Hash of the expected content of each key, from the last acknowledged write. */
  readonly acknowledged = new Map<string, string>();
  refusals = 0;
  #readKeyring = before;
  #engine: Engine | undefined;
  #clients: Promise<void>[] = [];
  #stopping = false;
  #writes = 0;

  constructor(name: string) {
    this.name = name;
  }

  get engine(): Engine {
    if (this.#engine === undefined) throw new Error(`${this.name} does not run`);
    return this.#engine;
  }

  async start(readKeyring = this.#readKeyring): Promise<void> {
    this.#readKeyring = readKeyring;
    const encryption = { readKeyring: () => this.#readKeyring(), atRest: true, rotates: false };
    this.#engine = await fixture.another({ encryption });
    this.#stopping = false;
    this.#clients = [this.#run('single', putSingle), this.#run('parts', putParts)];
  }

  async read(readKeyring: typeof before): Promise<void> {
    this.#readKeyring = readKeyring;
    await this.engine.reloadKeys();
  }

  async stop(): Promise<void> {
    this.#stopping = true;
    await Promise.all(this.#clients);
  }

  /** Resolves when the clients have made some more writes, or were refused. */
  async goesOn(): Promise<void> {
    const writes = this.#writes;
    await vi.waitFor(() => expect(this.#writes).toBeGreaterThan(writes + 10), {
      timeout: 60_000,
      interval: 5,
    });
  }

  async #run(
    kind: string,
    write: (engine: Engine, key: string, content: Uint8Array) => Promise<void>,
  ): Promise<void> {
    for (let i = 0; !this.#stopping; i = (i + 1) % objects) {
      const key = `${this.name}/${kind}/${i}`;
      const content = randomBytes(1 + ((i * 997) % 5000));
      try {
        await write(this.engine, key, content);
        this.acknowledged.set(key, hashOf(content));
      } catch (error) {
        // A refused write stores nothing, so the key keeps the last acknowledged content.
        expect(error).toMatchObject({ code: 'ServiceUnavailable' });
        this.refusals++;
      }
      this.#writes++;
      // Each write leaves a row that a rotation must read. Without a pause the store would get too big for the test.
      await pause(5);
    }
  }
}

async function putSingle(engine: Engine, key: string, content: Uint8Array): Promise<void> {
  await put(engine, key, content);
}

async function putParts(engine: Engine, key: string, content: Uint8Array): Promise<void> {
  const at = { bucket, key, authorize };
  const { uploadId } = await engine.createMultipartUpload({ ...at, owner, metadata });
  const body = { stream: once(content), sizeBytes: content.length };
  const { etag } = await engine.uploadPart({ ...at, uploadId, partNumber: 1, body });
  await engine.completeMultipartUpload({ ...at, uploadId, parts: [{ partNumber: 1, etag }] });
}

function hashOf(content: Uint8Array): string {
  return createHash('sha256').update(content).digest('hex');
}

it('every acknowledged object outlives a rotation with gateways that are stopped, late and without the new key', async () => {
  const prompt = new LoadedGateway('prompt');
  const late = new LoadedGateway('late');
  const lacking = new LoadedGateway('lacking');
  const stopped = new LoadedGateway('stopped');
  const all = [prompt, late, lacking, stopped];
  gateways = all;
  for (const gateway of all) await gateway.start();
  await Promise.all(all.map((gateway) => gateway.goesOn()));

  // Step 1 reaches all gateways but one. Then another one is stopped, and a third starts to use the new key.
  for (const gateway of [prompt, late, stopped]) await gateway.read(prepared);
  await stopped.stop();
  await prompt.read(switched);
  await prompt.goesOn();

  // Gateways that still encrypt with the old key may delay the end of the rotation, but never reverse it.
  for (let round = 0; round < 3; round++) {
    expect(await late.engine.rotateKeys()).toBe(await retired());
    const done = await prompt.engine.rotateKeys();
    expect(done).toBe(await retired());
    await Promise.all([late.goesOn(), lacking.goesOn()]);
  }
  await late.read(switched);
  // Its clients would delay the rotation as long as they write. The health check has reported it by now.
  await lacking.stop();
  for (let round = 0; !(await prompt.engine.rotateKeys()); round++) expect(round).toBeLessThan(maxRounds);
  expect(await retired()).toBe(true);

  // Remove the old key from the key files. The gateway that was stopped all the time starts again with its old file.
  await prompt.read(after);
  await stopped.start(prepared);
  await stopped.goesOn();
  expect(await stopped.engine.rotateKeys()).toBe(true);
  expect(stopped.refusals).toBeGreaterThan(0);
  expect(stopped.engine.keyProblems()).not.toEqual([]);
  await lacking.start(prepared);
  await lacking.goesOn();
  expect(lacking.refusals).toBeGreaterThan(0);
  for (const gateway of all) await gateway.stop();

  const later = await fixture.another({ encryption: { readKeyring: after, atRest: true, rotates: false } });
  for (const { acknowledged } of all) {
    expect(acknowledged.size).toBeGreaterThan(0);
    for (const [key, hash] of acknowledged) expect(hashOf(await get(later, key)), key).toBe(hash);
  }

  async function retired(): Promise<boolean> {
    return (await prompt.engine.encryptionStatus())?.needed.every(({ id }) => id !== 'a') === true;
  }
}, 120_000);
