import { expect, onTestFinished, test, vi } from 'vitest';
import { bucket, inBucket, openStores } from '../../../backend/migration/testing/stores.ts';
import { AdminClient } from '../client/admin_client.ts';
import { runInProcess } from '../testing/run_in_process.ts';

const none = { count: 0, bytes: 0, examples: [] };
const nothingDue = { deleted: none, hidden: none, markers: none, uploads: none, locked: none };

/** Opens a verified migration with held rules, behind a stand-in for the admin API. */
async function open(notes: string[] = []) {
  const { here, worker, start, run, verify } = await openStores();
  await start({ lifecycle: '[]', notes });
  await run();
  await verify();
  const call = async (route: string): Promise<unknown> => {
    if (route.endsWith('/lifecycle-preview')) return nothingDue;
    if (route.endsWith('/finish')) return worker.control.finish(bucket);
    if (route.endsWith('/verify')) return verify();
    const status = await worker.control.status(bucket);
    return { migrations: [{ ...status, error: null, has_lifecycle: status?.lifecycle !== undefined }] };
  };
  const client = vi.spyOn(AdminClient, 'open').mockResolvedValue({ call } as unknown as AdminClient);
  onTestFinished(() => client.mockRestore());
  return { here, migrate: (...words: string[]) => runInProcess(['admin', 'migrate', ...words]) };
}

test('the status names the buckets whose rules the finish will start', async () => {
  const { migrate } = await open();
  expect((await migrate('status')).stdout).toContain(`${bucket}: the source's lifecycle rules start`);
  expect(await migrate('finish')).toMatchObject({ code: 0 });
  expect((await migrate('status')).stdout).not.toContain('lifecycle');
});

test('in a pair, the finish asks even if nothing is due', async () => {
  const { here, migrate } = await open();
  await here.updateBucketSettings({ ...inBucket, change: () => ({ site: 'open' }) });
  const { code, stderr } = await migrate('finish');
  expect(code).toBe(1);
  expect(stderr).toContain('deleting them there');
  expect(await migrate('finish', '-lifecycle', 'start')).toMatchObject({ code: 0 });
});

test('verify and finish name the keys that are unchecked, also after a start by an earlier release', async () => {
  const { migrate } = await open(["keys: MinIO doesn't list a/b while a has a version", 'quota: none']);
  for (const verb of ['verify', 'finish']) {
    const { code, stderr } = await migrate(verb);
    expect(code).toBe(0);
    expect(stderr).toMatch(/photos: keys: MinIO .* are unchecked .* move from MinIO's disks/);
    expect(stderr).not.toContain('quota');
  }
});
