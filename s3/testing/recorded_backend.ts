import { buffer } from 'node:stream/consumers';
import { randomBytes } from 'node:crypto';
import { atFileEnd } from '../../base/testing/file_end.ts';
import type { Backend, ExistingObject, Owner } from '../../backend/backend.ts';
import { BackendError } from '../../backend/errors.ts';
import { bucketKey } from '../../backend/engine/rows/row_keys.ts';
import { encodeBucket } from '../../backend/engine/rows/bucket_row.ts';
import { openFixture } from '../../backend/engine/testing/fixture.ts';

/** The object engine on a temporary directory, with a record of all calls. It is closed at the end of the test file. */
export interface RecordedBackend extends Backend {
  /** All calls so far, newest last. */
  readonly calls: { readonly name: string; readonly request: unknown }[];
  /** Runs before every call, after the call was recorded. It may throw or wait. */
  before: (name: string, request: unknown) => unknown;
  /** Time that the backend's clock shows, in milliseconds since 1970. */
  nowMs: number;
  addBucket(name: string, options: { readonly owner: Owner; readonly public?: boolean }): Promise<void>;
  /** Returns the keys of all objects in order. */
  keysOf(bucket: string): Promise<string[]>;
  /** Returns the bytes of an object, or undefined if there is none. */
  contentOf(bucket: string, key: string): Promise<Buffer | undefined>;
  /** Returns the owner and the ACL of an object. */
  ownershipOf(bucket: string, key: string): Promise<ExistingObject | undefined>;
}

const anyone = (): undefined => undefined;

export async function openRecordedBackend(region: string): Promise<RecordedBackend> {
  const clock = (): number => recorder.nowMs;
  const recorder = {
    calls: [] as { readonly name: string; readonly request: unknown }[],
    before: (): unknown => undefined,
    nowMs: Date.UTC(2026, 0, 2, 3, 4, 5),
    async addBucket(name: string, options: { readonly owner: Owner; readonly public?: boolean }) {
      // Writes the row directly, because `createBucket` can't make public buckets and refuses the short names of tests.
      const row = { id: randomBytes(16), name, region, createdMs: clock(), settingPlaces: new Map() };
      const bucket = encodeBucket({ ...row, public: options.public ?? false, owner: options.owner });
      await fixture.state.set('buckets', bucketKey(name), bucket);
    },
    async keysOf(bucket: string) {
      const page = await engine.listObjects({ bucket, prefix: '', maxKeys: 1000, authorize: anyone });
      return page.objects.map(({ key }) => key);
    },
    async contentOf(bucket: string, key: string) {
      try {
        const { body } = await engine.getObject({ bucket, key, authorize: anyone });
        return await buffer(body);
      } catch (error) {
        if (error instanceof BackendError && error.code === 'NoSuchKey') return undefined;
        throw error;
      }
    },
    async ownershipOf(bucket: string, key: string) {
      let found: ExistingObject | undefined;
      await engine.headObject({
        bucket,
        key,
        authorize: (_, object) => {
          found = object;
        },
      });
      return found;
    },
  };
  const fixture = await openFixture({ region, clock });
  atFileEnd(fixture.close);
  const { engine } = fixture;
  return new Proxy(recorder, {
    get(target, name) {
      if (Object.hasOwn(target, name)) return Reflect.get(target, name) as unknown;
      const member = Reflect.get(engine, name) as unknown;
      if (typeof member !== 'function') return member;
      return async (request: unknown): Promise<unknown> => {
        recorder.calls.push({ name: String(name), request });
        await (recorder as unknown as RecordedBackend).before(String(name), request);
        return (member as (request: unknown) => unknown).call(engine, request);
      };
    },
  }) as unknown as RecordedBackend;
}
