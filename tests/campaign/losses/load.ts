import { setTimeout as sleep } from 'node:timers/promises';
import type { NewKeyAnswer } from '../../../admin/users/api.ts';
import type { InitStore, UserKey } from '../../harness/init_store.ts';
import type { S3Answer, S3Caller } from '../../harness/s3_caller.ts';
import type { Random } from '../../sim/random.ts';
import { contentOf } from '../cluster/content.ts';
import { makeVersionedBucket, putSetting, succeed } from '../cluster/s3_calls.ts';
import { objectionTo, type Fact, type Loss } from './ledger.ts';

type Made = Omit<Fact, 'storedMs'>;

const workers = 3;
const restMs = 150;

/** Stores, reads and deletes things of every kind that a recovery must bring back, and remembers when. */
export class Load {
  readonly counts = { stored: 0, deleted: 0, read: 0, failedWrites: 0, verified: 0, undone: 0 };
  /** Reads that failed, which only some faults excuse. */
  readonly failedReads: string[] = [];
  readonly #store: InitStore;
  readonly #random: Random;
  readonly #wrongReads: string[] = [];
  #facts: Fact[] = [];
  #sequence = 0;
  #isRunning = false;
  #running: Promise<unknown> = Promise.resolve();

  constructor(store: InitStore, random: Random) {
    this.#store = store;
    this.#random = random;
  }

  async setUp(): Promise<void> {
    await succeed(this.#caller(), { method: 'PUT', path: '/plain' });
    await makeVersionedBucket(this.#caller(), 'versioned');
    await this.storeEachKind();
  }

  /** Stores two things of each kind, and deletes one of them. Every request must succeed. */
  async storeEachKind(): Promise<void> {
    for (const make of this.#kinds) {
      await this.#add(make);
      await this.#delete(await this.#add(make));
    }
  }

  start(): void {
    this.#isRunning = true;
    const repeat = async (step: () => Promise<unknown>): Promise<void> => {
      while (this.#isRunning) {
        await step();
        await sleep(restMs);
      }
    };
    const write = (): Promise<unknown> => this.#write().catch(() => this.counts.failedWrites++);
    this.#running = Promise.all([
      repeat(() => this.#read()),
      ...Array.from({ length: workers }, () => repeat(write)),
    ]);
  }

  async stop(): Promise<void> {
    this.#isRunning = false;
    await this.#running;
  }

  /** Looks at everything while no worker runs, and returns the violations. What it finds is expected from then on. */
  async verify(loss: Loss = { safeUntilMs: performance.now(), printed: '' }): Promise<string[]> {
    const violations = this.#wrongReads.splice(0);
    const kept: Fact[] = [];
    for (const fact of this.#facts) {
      const found = await fact.look();
      const objection = objectionTo(found, fact, loss);
      if (objection !== undefined) violations.push(objection);
      this.counts.verified++;
      if (found !== (fact.deletedMs === undefined ? 'there' : 'absent')) this.counts.undone++;
      // A deletion with an unknown outcome may still take effect.
      if (found === 'there' && fact.deletedMs !== Infinity) kept.push({ ...fact, deletedMs: undefined });
      if (found === 'absent') kept.push({ ...fact, deletedMs: 0 });
    }
    this.#facts = kept;
    return violations;
  }

  get #kinds(): ((name: string) => Promise<Made>)[] {
    const objects = [100, 20_000, 200_000].flatMap((sizeBytes) => [
      (name: string) => this.#object('plain', name, contentOf(name, sizeBytes)),
      (name: string) =>
        this.#object('versioned', `key-${this.#random.below(10)}`, contentOf(name, sizeBytes)),
    ]);
    return [
      (name) => this.#user(name),
      (name) => this.#setting(name),
      (name) => this.#newest(name),
      ...objects,
    ];
  }

  async #write(): Promise<void> {
    const live = this.#live();
    if (live.length > 10 && this.#random.chance(0.3)) await this.#delete(this.#random.pick(live));
    else await this.#add(this.#random.pick(this.#kinds.slice(this.#random.chance(0.2) ? 0 : 2)));
  }

  async #read(): Promise<void> {
    const fact = this.#random.pick(this.#live());
    const found = await fact.look();
    this.counts.read++;
    if (found === 'there' || fact.deletedMs !== undefined) return;
    (found === 'unreadable' ? this.failedReads : this.#wrongReads).push(
      `${fact.name} was ${found} at ${new Date().toISOString()}`,
    );
  }

  #live(): Fact[] {
    return this.#facts.filter(({ deletedMs }) => deletedMs === undefined);
  }

  async #add(make: (name: string) => Promise<Made>): Promise<Fact> {
    const made = await make(`thing-${String(this.#sequence++).padStart(6, '0')}`);
    const fact = { ...made, storedMs: performance.now() };
    this.#facts.push(fact);
    this.counts.stored++;
    return fact;
  }

  async #delete(fact: Fact): Promise<void> {
    fact.deletedMs = Infinity;
    await fact.remove();
    fact.deletedMs = performance.now();
    this.counts.deleted++;
  }

  async #object(bucket: string, key: string, body: Buffer): Promise<Made> {
    const { headers } = await succeed(this.#caller(), { method: 'PUT', path: `/${bucket}/${key}`, body });
    const version = bucket === 'versioned' ? String(headers['x-amz-version-id']) : undefined;
    const path = `/${bucket}/${key}${version === undefined ? '' : `?versionId=${version}`}`;
    return {
      name: version ?? key,
      look: () => this.#look('s3', path, (found) => (found.equals(body) ? 'there' : 'wrong')),
      remove: () => succeed(this.#caller(), { method: 'DELETE', path }),
    };
  }

  /** The newer of two versions. It is read without its ID, and deleted by a marker. */
  async #newest(name: string): Promise<Made> {
    const path = `/versioned/${name}`;
    const body = contentOf(name, 20_000);
    for (const version of [Buffer.from('older'), body])
      await succeed(this.#caller(), { method: 'PUT', path, body: version });
    const judge = (found: Buffer): string =>
      found.equals(body) ? 'there' : found.toString() === 'older' ? 'older' : 'wrong';
    return {
      name,
      look: () => this.#look('s3', path, judge),
      remove: () => succeed(this.#caller(), { method: 'DELETE', path }),
    };
  }

  async #user(name: string): Promise<Made> {
    const body = Buffer.from(JSON.stringify({ name, account_id: '123456789012' }));
    const answer = await succeed(this.#caller('admin'), { method: 'POST', path: '/users', body });
    const made = JSON.parse(answer.body.toString()) as NewKeyAnswer;
    const key = { accessKeyId: made.access_key_id, secretAccessKey: made.secret_access_key };
    return {
      name: `user ${name}`,
      look: async () => {
        const listed = await this.#look('admin', '/users', (found) =>
          found.includes(name) ? 'there' : 'absent',
        );
        return listed === 'there' ? this.#look('s3', '/', () => 'there', key) : listed;
      },
      remove: () => succeed(this.#caller('admin'), { method: 'DELETE', path: `/users/${name}` }),
    };
  }

  async #setting(name: string): Promise<Made> {
    const path = `/${name}?tagging`;
    await succeed(this.#caller(), { method: 'PUT', path: `/${name}` });
    await putSetting(
      this.#caller(),
      path,
      `<Tagging><TagSet><Tag><Key>k</Key><Value>${name}</Value></Tag></TagSet></Tagging>`,
    );
    return {
      name: `the tag of ${name}`,
      look: () => this.#look('s3', path, (found) => (found.includes(name) ? 'there' : 'wrong')),
      remove: () => succeed(this.#caller(), { method: 'DELETE', path }),
    };
  }

  async #look(
    listener: 's3' | 'admin',
    path: string,
    judge: (body: Buffer) => string,
    user?: UserKey,
  ): Promise<string> {
    let answer: S3Answer;
    try {
      answer = await this.#caller(listener, user).call({ method: 'GET', path });
    } catch {
      return 'unreadable';
    }
    if (answer.status === 200) return judge(answer.body);
    return answer.status === 404 ? 'absent' : 'unreadable';
  }

  #caller(listener?: 's3' | 'admin', user?: UserKey): S3Caller {
    const store = this.#store;
    return store.caller(
      this.#random.pick(store.hosts.filter(({ name }) => store.process(name)?.running)),
      listener,
      user,
    );
  }
}
