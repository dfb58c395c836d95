import { expect, it, onTestFinished } from 'vitest';
import type { ReportedJob } from '../../../cmd/commands/jobs/jobs.ts';
import { runInProcess } from '../../../cmd/commands/testing/run_in_process.ts';
import { startAdminStore } from '../api/store.ts';

async function start(backend: 'filesystem' | 'distributed') {
  const store = await startAdminStore(backend);
  onTestFinished(() => store.stop());
  const admin = (words: string) => runInProcess(['admin', ...words.split(' '), '-config', store.config.file]);
  const jobs = async (): Promise<ReportedJob[]> =>
    (JSON.parse((await admin('jobs -json')).stdout) as { jobs: ReportedJob[] }).jobs;
  return { admin, jobs, job: async (name: string) => (await jobs()).find((job) => job.name === name) };
}

it('lists, pauses and runs the jobs of the filesystem backend', async () => {
  const { admin, jobs, job } = await start('filesystem');
  expect((await jobs()).map(({ name }) => name).join(' ')).toBe(
    'access-log comparison file-check gc lifecycle migration orphan-audit references replication scrub site-exchange tier-check tiers undo usage',
  );
  await expect
    .poll(() => job('lifecycle'))
    .toMatchObject({ state: 'idle', last_run: expect.any(String) as string });
  const before = (await job('lifecycle'))?.last_run;
  expect(await admin('jobs run lifecycle')).toMatchObject({ code: 0 });
  await expect.poll(async () => (await job('lifecycle'))?.last_run).not.toBe(before);

  await admin('jobs pause gc');
  await expect.poll(async () => (await admin('jobs')).stdout).toMatch(/^gc +- +paused /m);
  expect((await admin('jobs run gc')).stderr).toContain('resume it first');
  expect((await admin('jobs pause usage')).stderr).toContain("can't be paused");
  expect((await admin('jobs pause repair')).stderr).toContain(
    "there is no job 'repair'; the jobs are access-log",
  );
});

it('shares the pauses of scrub and rebalance in a cluster, and warns of a paused repair', async () => {
  const { admin, jobs, job } = await start('distributed');
  const isPaused = async (name: string) => (await job(name))?.paused;
  await expect.poll(async () => (await job('repair'))?.left, { timeout: 30_000 }).toBe(0);
  expect((await jobs()).filter(({ name }) => name === 'scrub').map(({ node }) => node)).toHaveLength(6);

  await admin('scrub pause');
  await admin('jobs pause rebalance');
  expect([await isPaused('scrub'), await isPaused('rebalance')]).toEqual([true, true]);
  expect(JSON.parse((await admin('rebalance status -json')).stdout)).toMatchObject({ stopped: true });
  await admin('jobs resume scrub');
  await admin('rebalance start');
  expect([await isPaused('scrub'), await isPaused('rebalance')]).toEqual([false, false]);
  expect(JSON.parse((await admin('scrub status -json')).stdout)).toMatchObject({ paused: false });

  expect(await admin('jobs pause repair -all')).toMatchObject({ code: 0, stderr: '' });
  expect((await admin('health')).stdout).toContain('warning: the job repair is paused');
  await admin('jobs resume repair');
  expect((await admin('health')).stdout).not.toContain('paused');
});
