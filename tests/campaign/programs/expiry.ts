import { randomBytes } from 'node:crypto';
import { eventually } from '../cluster/faults/scene.ts';
import { listVersions, putSetting, succeed } from '../cluster/s3_calls.ts';
import { Violation } from '../operators/violation.ts';
import type { Program, Workplace } from './program.ts';
import { dayMs } from './store.ts';

const days = 2;
/** How late the rule may be on a busy machine, and across restarts. */
const longestDelayMs = 300_000;
const rules = `<LifecycleConfiguration><Rule><ID>tmp</ID><Status>Enabled</Status>
  <Filter><Prefix>tmp/</Prefix></Filter><Expiration><Days>${days}</Days></Expiration>
</Rule></LifecycleConfiguration>`;

/** Writes objects that only a lifecycle rule deletes, and checks that each goes neither early nor much too late. */
export async function startExpiry({ store: { caller }, bucket, log }: Workplace): Promise<Program> {
  const put = (key: string): Promise<unknown> =>
    succeed(caller, {
      method: 'PUT',
      path: `/${bucket}/${key}`,
      body: randomBytes(50_000),
      timeoutMs: 120_000,
    });
  await putSetting(caller, `/${bucket}?lifecycle`, rules);
  await put('kept');
  /** The earliest time at which each object may expire, until it has. */
  const due = new Map<string, number>();
  let expired = 0;

  async function look(): Promise<void> {
    const listed = new Set((await listVersions(caller, bucket)).map(({ key }) => key));
    if (!listed.has('kept')) throw new Violation('an object that no rule selects is gone');
    for (const [key, dueMs] of due) {
      const lateMs = Date.now() - dueMs;
      if (listed.has(key)) {
        if (lateMs > longestDelayMs) throw new Violation(`${key} is still there ${lateMs} ms after its time`);
      } else {
        if (lateMs < 0) throw new Violation(`${key} is gone ${-lateMs} ms before its time`);
        due.delete(key);
        expired++;
      }
    }
  }

  return {
    paceMs: 2000,
    async step(step) {
      // The time of an object may be rounded down to a second.
      const dueMs = Math.floor(Date.now() / 1000) * 1000 + days * dayMs;
      await put(`tmp/${step}`);
      due.set(`tmp/${step}`, dueMs);
      await look();
    },
    async check() {
      await eventually({ log }, 'all objects have expired', async () => {
        await look();
        return due.size === 0 ? undefined : `${due.size} are left`;
      });
      return `${expired} objects have expired, none of them early`;
    },
  };
}
