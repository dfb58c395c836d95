import { rename, rm } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { oneDisk, patience } from '../harness/one_disk.ts';
import { runS3d } from '../harness/run_s3d.ts';

test('one disk becomes four and six, and survives what health says', async () => {
  const { store, host, s3d, health, code, readAll, newDisks, underLoad } = await oneDisk();
  await s3d('admin', 'jobs', 'pause', 'recode');
  await underLoad(async () => {
    expect(await s3d('disk', 'add', ...(await newDisks('b', 'c', 'd')))).toContain('the code 2+2');
    expect((await code()).former).toEqual([{ data: 1, parity: 0 }]);
    await expect.poll(async () => (await health()).protection?.may_fail.databases, patience).toBe(1);
  });
  const { protection } = await health();
  expect(protection?.may_fail.nodes).toBe(0);
  expect(protection?.weaker_code?.objects).toBeGreaterThanOrEqual(8);
  const report = await runS3d(['admin', 'health'], { cwd: host.folder });
  expect(report.stdout).toMatch(/objects or parts \(.+\) still have the code 1\+0/);
  expect([report.code, report.stdout]).toEqual([1, expect.stringContaining('may still have no parity')]);

  await s3d('admin', 'jobs', 'resume', 'recode');
  await underLoad(async () => {
    await expect.poll(async () => (await health()).protection?.may_fail.nodes, patience).toBe(2);
    expect(await s3d('disk', 'add', ...(await newDisks('e', 'f')))).toContain('the code 4+2');
  });
  expect(await code()).toMatchObject({ former: [{ data: 2, parity: 2 }], recode: null });
  expect((await health()).protection).not.toHaveProperty('weaker_code');

  await store.killAll();
  await rename(host.disks[0]!, `${host.disks[0]}.lost`);
  await store.start();
  await readAll();
});

test('the only disk is swapped by adding another and removing it', async () => {
  const { store, host, s3d, code, readAll, newDisks, underLoad } = await oneDisk();
  await underLoad(async () => {
    expect(await s3d('disk', 'add', ...(await newDisks('b')))).toContain('the code 1+1');
    await expect.poll(async () => (await code()).recode?.versions, patience).toBeGreaterThan(0);
    expect(await s3d('disk', 'remove', host.disks[0]!)).toContain('you can unmount it');
  });
  expect((await code()).code).toEqual({ data: 1, parity: 0 });
  await store.killAll();
  await rm(host.disks[0]!, { recursive: true });
  await store.start();
  await readAll();
});
