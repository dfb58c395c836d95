import { randomBytes } from 'node:crypto';
import { mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand, type S3Client } from '@aws-sdk/client-s3';
import type { Locator, Page } from 'playwright-core';
import { expect, onTestFinished, test } from 'vitest';
import { findingsOf } from '../../../admin/cluster/findings.ts';
import type { Cluster, DiskList, Finding } from '../../../admin/cluster/api.ts';
import type { StoreInfo } from '../../../admin/maintenance/api.ts';
import { isOnSystemDisk } from '../../../server/disks/marks.ts';
import { awsSdk } from '../../harness/aws_sdk.ts';
import { canMountDisks, Disk } from '../../harness/disks.ts';
import { FolderServer, rootKey } from '../../harness/folder_server.ts';
import { runS3d } from '../../harness/run_s3d.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { otherKeys, testKeys, writeTestConfig } from '../../harness/test_config.ts';
import { button, openBrowser, patience, screenshot, signIn } from './browser.ts';
import { inspect, onEachBackend } from './visit.ts';

const markup = '<img src=x onerror=alert(1)>';

/** Stores objects, and returns the function that checks them. */
async function store(s3: S3Client, Bucket: string): Promise<() => Promise<void>> {
  await s3.send(new CreateBucketCommand({ Bucket }));
  const objects = ['a', 'b', 'c', 'd'].map((Key) => ({ Bucket, Key, Body: randomBytes(300_000) }));
  for (const object of objects) await s3.send(new PutObjectCommand(object));
  return async () => {
    for (const { Key, Body: content } of objects) {
      const { Body } = await s3.send(new GetObjectCommand({ Bucket, Key }));
      expect(content.equals(await Body!.transformToByteArray()), Key).toBe(true);
    }
  };
}

async function csrfHeader(page: Page): Promise<Record<string, string>> {
  const tokens = JSON.parse(await page.evaluate('localStorage["s3d.session"]')) as { csrf_token: string };
  return { 'x-csrf-token': tokens.csrf_token };
}

async function manage(page: Page, { name, task }: { name: string; task: string }): Promise<void> {
  await button(page, `Manage ${name}`).click();
  await page.getByLabel('What to do').selectOption(task);
}

/** Returns the disks in the picture of the overview whose accessible names match. */
function drives(page: Page, name: RegExp = /./): Locator {
  return page.getByRole('group', { name: 'Disks by host' }).getByRole('link', { name });
}

/** Checks that the verdict, the disks, capacity and traffic can be seen without scrolling. */
async function expectFirstScreen(page: Page): Promise<void> {
  const size = { width: 1280, height: 800 };
  await page.setViewportSize(size);
  await page.getByText('in the last hour').waitFor();
  await page.locator('.loading').first().waitFor({ state: 'detached' });
  await page.evaluate('document.querySelector("main").scrollTo(0, 0)');
  for (const name of ['Health', 'Disks', 'Capacity', 'Traffic']) {
    const box = await page.getByRole('region', { name, exact: true }).boundingBox();
    expect(box!.y + box!.height, name).toBeLessThanOrEqual(size.height);
  }
}

onEachBackend((visit) => {
  const hasNodes = visit.backend !== 'filesystem';
  const isShown = (text: string): Promise<boolean> => visit.page.getByText(text).first().isVisible();

  if (!hasNodes)
    test('a store that could not be checked is not green', async () => {
      const { page } = visit;
      const findings = findingsOf({ status: 'ok', repair: null });
      await page.route('**/findings', (route) =>
        route.fulfill({ json: { findings, whole: false, may_fail: [] } }),
      );
      onTestFinished(() => page.unroute('**/findings'));
      await visit.open('cluster');
      await page.getByText('The state of the store is unknown').waitFor();
      expect(await page.locator('.verdict .good').count()).toBe(0);
    });

  if (!hasNodes)
    test('many findings leave room for the disks, and a disk whose size is unknown does not look fine', async () => {
      const { page } = visit;
      const findings = Array.from({ length: 12 }, (_, at): Finding => ({
        severity: at < 8 ? 'warning' : 'note',
        problem: `problem ${at} ${'is described at length '.repeat(8)}`,
        remedy: `remedy ${at}.`,
        commands: ['admin logs'],
      }));
      await page.route('**/findings', (route) =>
        route.fulfill({ json: { findings, whole: false, may_fail: [] } }),
      );
      await page.route('**/disks', (route) => route.fulfill({ status: 503, json: { message: 'no disks' } }));
      await visit.open('cluster');
      await drives(page, /^Content: up, fill unknown/).waitFor();
      expect(await page.locator('.picture .good').count()).toBe(0);
      await page.getByLabel('Capacity', { exact: true }).getByText('no disks').waitFor();
      await expectFirstScreen(page);
      await inspect(visit, 'many-findings');
      expect([await isShown('remedy 0.'), await isShown('remedy 11.')]).toEqual([true, false]);
      await page.getByText('6 more problems and 4 notes').click();
      await page.getByText('problem 11').click();
      await page.getByText('remedy 11.').waitFor();
    });

  test('every page that the navigation leads to opens without an error', async () => {
    const { page } = visit;
    const routes = new Set(['#/buckets']);
    for (const route of routes) {
      await visit.open(route.slice('#/'.length));
      await page.locator('main h1').waitFor();
      await expect.poll(() => page.locator('.loading').count()).toBe(0);
      expect(await page.getByRole('alert').allTextContents(), route).toEqual([]);
      for (const link of await page.locator('nav a[href^="#/"]').all())
        routes.add((await link.getAttribute('href'))!);
    }
    expect([...routes]).toEqual(expect.arrayContaining(['#/people', '#/cluster/settings', '#/activity']));
  });

  test('the overview and the disks show what the backend has', async () => {
    const { page } = visit;
    await store(visit.s3, 'shown');
    await visit.open('cluster');
    await page.getByText('Everything is fine').waitFor();
    await page
      .getByLabel('Capacity', { exact: true })
      .getByText(/free of .* usable$/)
      .waitFor();
    await page
      .getByLabel('Capacity', { exact: true })
      .getByText('Objects, with old versions4')
      .waitFor(patience);
    await page
      .getByLabel('Traffic', { exact: true })
      .getByText(/^[1-9]\d* requests in the last hour/)
      .waitFor();
    const users = hasNodes ? /^Node \d: up, \d+% used/ : /^Content and Metadata: up, \d+% used/;
    await expect.poll(() => drives(page, users).count()).toBe(hasNodes ? 5 : 1);
    expect(await isShown('Disks that may fail now')).toBe(hasNodes);
    await expectFirstScreen(page);
    expect(await isShown('disks online')).toBe(hasNodes);
    expect(await isShown('leader')).toBe(visit.backend === 'distributed');
    await inspect(visit, 'overview');
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      button(page, 'Diagnostics report').click(),
    ]);
    const report = await readFile(await download.path(), 'utf8');
    expect(JSON.parse(report)).toHaveProperty('status.cluster_id');
    expect(report).not.toContain(testKeys.secretAccessKey);

    await page.getByRole('link', { name: 'All disks' }).click();
    await page.getByText(hasNodes ? 'shards/node-4' : 'Directories').waitFor();
    await page
      .getByText(/free of/)
      .first()
      .waitFor();
    expect(await isShown('No shard is known to be missing')).toBe(hasNodes);
    await inspect(visit, 'disks');
  });

  test('the routes need a session, its token and an administrator', async () => {
    const { page, url } = visit;
    const statuses = (headers: Record<string, string>): Promise<number[]> =>
      Promise.all(
        ['/findings', '/disks', '/disks/replace'].map(async (path, at) => {
          const sent = at === 2 ? { method: 'POST', data: { role: 'node', id: 0 } } : {};
          return (await page.request.fetch(new URL(path, url).href, { ...sent, headers })).status();
        }),
      );
    const headers = await csrfHeader(page);
    expect(await statuses(headers)).toEqual([200, 200, hasNodes ? 409 : 404]);
    const withPath = { headers, data: { role: 'node', id: 0, path: visit.work } };
    const answer = await page.request.post(new URL('/disks/replace', url).href, withPath);
    expect(answer.status()).toBe(hasNodes ? 400 : 404);
    expect(await statuses({})).toEqual([401, 401, 401]);
    await page.context().clearCookies();
    expect(await statuses(headers)).toEqual([401, 401, 401]);
    await visit.signInAs(otherKeys);
    expect(await statuses(await csrfHeader(page))).toEqual([401, 401, 401]);
    expect(await page.getByRole('link', { name: 'Cluster' }).count()).toBe(0);
  });

  if (hasNodes)
    test('nodes are changed, and refusals give their reason', async () => {
      const { page } = visit;
      await visit.open('cluster/disks');
      await manage(page, { name: 'Node 1', task: 'Remove it for good' });
      await page.getByText(/will move. At most .* free on 4 other nodes/).waitFor();
      await page.getByLabel('to confirm').fill('Node 1');
      await button(page, 'Remove').click();
      await page.getByRole('alert').getByText('add a node first').waitFor();
      await inspect(visit, 'remove-node');
      await page.getByLabel('What to do').selectOption('Change its share (weight)');
      await page.getByLabel('Weight', { exact: true }).fill('1.5');
      await button(page, 'Save').click();
      await manage(page, { name: 'Node 1', task: 'Set zone and rack' });
      await page.getByLabel('Zone', { exact: true }).fill('east');
      await button(page, 'Save').click();
      await page.getByRole('heading', { name: 'Zone east' }).waitFor();
      const { stdout } = await runS3d(['admin', 'node', 'status', '-json', '-config', visit.configFile]);
      expect((JSON.parse(stdout) as Cluster).nodes[1]).toMatchObject({ weight: 1.5, zone: 'east' });
      await button(page, 'Check all objects (heal)').click();
      await page.getByText('The check has begun').waitFor();
      await button(page, 'Add a disk').click();
      await page.getByLabel('Host, an existing').fill('new host');
      await page.getByLabel('Mount point').fill(`/mnt/"${markup}`);
      await inspect(visit, 'add-disk');
      await button(page, 'Show the steps').click();
      await page.getByText(`path = "/mnt/\\"${markup}/shards"`).waitFor();
      await page.getByText("s3d certs -node 5 -host 'new host'").waitFor();
      await page.getByText('Register the node before').click();
      await button(page, 'Register node 5').waitFor();
      await inspect(visit, 'add-steps');
    });

  if (hasNodes)
    test('a node whose folder is gone is replaced by keyboard', async () => {
      const { page } = visit;
      const check = await store(visit.s3, 'kept');
      const folder = join(dirname(visit.configFile), 'data/shards/node-2');
      await rename(folder, join(visit.work, 'gone'));
      await visit.open('cluster');
      await button(page, 'Replace disk').waitFor();
      await page.getByRole('img', { name: 'a disk has failed' }).waitFor();
      await page.getByRole('heading', { name: 'A disk has failed' }).waitFor();
      await mkdir(folder);
      await writeFile(join(folder, markup), 'foreign');
      await button(page, 'Replace disk').press('Enter');
      await page.getByRole('dialog').getByText(folder, { exact: true }).waitFor();
      await page.keyboard.press('Tab');
      await page.keyboard.press('Enter');
      await page.getByRole('alert').getByText(`isn't empty (${markup})`).waitFor();
      expect(await readdir(folder)).toEqual([markup]);
      await rm(folder, { recursive: true });
      await page.keyboard.press('Enter');
      await page.getByText('Safe again').waitFor(patience);
      await page.keyboard.press('Enter');
      await page.getByText('Everything is fine').waitFor();
      expect(await page.locator('.attention').count()).toBe(0);
      await check();
    });

  if (visit.backend === 'distributed')
    test('500 disks stay readable, and orphans wait for a decision', async () => {
      const { page } = visit;
      const real = await page.request.get(new URL('/cluster', visit.url).href, {
        headers: await csrfHeader(page),
      });
      const cluster = (await real.json()) as Cluster;
      const nodes = Array.from({ length: 500 }, (_, id) => {
        const host = id === 345 ? markup : `host${Math.floor(id / 12)}`;
        return {
          ...cluster.nodes[0],
          id,
          host,
          zone: `z${Math.floor(id / 180)}`,
          ...(id === 345 && { state: 'down', used_bytes: null, free_bytes: null }),
        };
      });
      const sets = [{ id: 0, membership: 'active', health: 'degraded', nodes: [344, 345], up: 1 }];
      const audit = { ...cluster.repair?.audit, asking: [{ node: 1, orphans: 7, shards: 20 }] };
      const json = { ...cluster, nodes, sets, db: [], repair: { ...cluster.repair, audit } };
      await page.route(
        (url) => url.pathname === '/cluster',
        (route) => route.fulfill({ json }),
      );
      const headers = await csrfHeader(page);
      const get = async <T>(path: string): Promise<T> =>
        (await (await page.request.get(new URL(path, visit.url).href, { headers })).json()) as T;
      const [info, disks] = [await get<StoreInfo>('/info'), await get<DiskList>('/disks')];
      const ofNode = disks.directories.find(({ role }) => role === 'node');
      // Node 499 has not recorded its directory, so its size is unknown.
      const directories = nodes.slice(0, -1).map(({ id, host }) => ({ ...ofNode, id, host }));
      await page.route('**/info', (route) => route.fulfill({ json: { ...info, nodes } }));
      await page.route('**/disks', (route) => route.fulfill({ json: { ...disks, directories } }));
      await visit.open('cluster');
      await expect.poll(() => drives(page).count()).toBe(500);
      expect(await page.getByLabel('Disks by state').getByRole('listitem').allTextContents()).toEqual([
        '1 down',
        '1 with unknown fill',
        '498 up',
        'databases: 1 of 1 up',
      ]);
      expect(await page.locator('.shelf h3 bdi').first().textContent()).toBe(markup);
      expect(await drives(page).locator('.icon').count()).toBe(2);
      await expectFirstScreen(page);
      await inspect(visit, 'many-disks-overview');
      await page.getByRole('link', { name: 'All disks' }).click();
      await page.getByLabel('Filter disks').waitFor();
      await page.locator('summary').first().getByText(markup).waitFor();
      expect(await page.locator('li.disk').count()).toBe(1);
      await inspect(visit, 'many-disks');
      await page.getByLabel('Filter disks').fill('node 499');
      await button(page, 'Manage Node 499').waitFor();
      await manage(page, { name: 'Set 0', task: 'Empty it (drain)' });
      await page.getByText('The amount is unknown').waitFor();
      await page.keyboard.press('Escape');
      await button(page, 'Approve deletion').click();
      await page.getByText('7 orphans among 20').waitFor();
      await page.getByLabel('to confirm').fill('orphans');
      await button(page, 'Delete orphans').click();
      await page.getByText('The next search deletes the orphans').waitFor();
    });
});

test('the picture shows the four disks of a machine, and which one is gone', async () => {
  await using server = await FolderServer.create();
  await server.start(['d{1...4}', `--console-address=127.0.0.1:${server.port + 1}`]);
  await store(server.client(), 'data');
  const { page, problems } = await openBrowser(server.folder);
  await using cleanUp = new AsyncDisposableStack();
  cleanUp.defer(() => page.context().close());
  const visit = { page, backend: 'distributed' } as const;
  await page.goto(`http://127.0.0.1:${server.port + 1}/console/#/cluster`);
  await signIn(page, rootKey);
  await page.getByText('4 of 4 disks online').waitFor();
  const working = drives(page, /^Node \d.*: up, \d+% used, .* free of /);
  await expect.poll(() => working.count()).toBe(4);
  // The replicas of the database lie on these disks, and are no further ones.
  await expect.poll(() => drives(page, /^Node \d+ and Database \d+: up/).count()).toBe(3);
  expect(await drives(page).count()).toBe(4);
  await expectFirstScreen(page);
  await inspect(visit, 'four-disks');

  await rename(server.path('d2'), server.path('gone'));
  await page.getByRole('heading', { name: 'A disk has failed' }).waitFor();
  const gone = drives(page, /^Node \d+ and Database \d+: missing, fill unknown, .*\/d2\//);
  await gone.getByText('missing').waitFor();
  await expect.poll(() => working.count()).toBe(3);
  expect(await drives(page).count()).toBe(4);
  await page.getByLabel('Disks by state').getByText('1 missing').waitFor();
  await expectFirstScreen(page);
  await inspect(visit, 'four-disks-one-gone');
  await gone.click();
  await page.getByRole('button', { name: 'Replace the disk of Node' }).waitFor();
  expect(await page.locator('li.disk').count()).toBe(1);
  expect(problems).toEqual([]);
});

test.skipIf(!canMountDisks)(
  'a real disk of another host is replaced, and one is added (needs root)',
  async () => {
    const hosts = ['127.0.0.1', '127.0.0.2', '127.0.0.3'] as const;
    // A shard goes back to a node only when its old copy there is deleted, so the delay must be short.
    const config = await writeTestConfig({
      nodes: 5,
      databases: 3,
      extra: '[gc]\nepoch = "8s"\ndelay = "2s"',
    });
    onTestFinished(() => config.remove());
    const { directory, file } = config;
    const [disk, other] = await Promise.all([
      Disk.mount(join(directory, 'a')),
      Disk.mount(join(directory, 'b')),
    ]);
    onTestFinished(async () => {
      await Promise.all([disk.close(), other.close()]);
    });
    const moved = [
      ['shards/node-2/', hosts[1], `${disk.path}/shards`],
      ['db/node-2/', hosts[1], `${disk.path}/db`],
      ['shards/node-3/', hosts[1], `${other.path}/shards`],
      ['shards/node-4/', hosts[2], 'shards/node-4/'],
      ['db/node-3/', hosts[2], 'db/node-3/'],
    ] as const;
    const tables = (await readFile(file, 'utf8')).split(/(?=\[\[)/).map((table) => {
      const [from, host, to] = moved.find(([path]) => table.includes(`"${path}"`)) ?? [];
      return from === undefined ? table : table.replace(hosts[0], host).replace(from, to);
    });
    await writeFile(file, `${tables.join('')}\n[disks]\noffered = ["${other.path}/offered"]\n`);
    const s3d = async (...args: string[]): Promise<void> => {
      const { code, stdout, stderr } = await runS3d([...args, '-config', file]);
      expect(code, stdout + stderr).toBe(0);
    };
    await s3d('certs');
    const start = async (at: number): Promise<ServerProcess> => {
      const role = ['-node-host', hosts[at]!, '-port', `${config.port + at}`];
      const args = ['-backend', 'distributed', '-config', file, ...role];
      const server = await ServerProcess.start({
        name: `host-${at}`,
        args,
        logFile: join(directory, `${at}.log`),
      });
      onTestFinished(async () => {
        await server.kill('SIGKILL');
      });
      return server;
    };
    const servers = await Promise.all([start(0), start(1), start(2)]);
    const check = await store(
      awsSdk({ url: servers[0].url, caFile: join(config.basePath, 'certs/ca.pem') }),
      'data',
    );
    const { page, problems } = await openBrowser(directory);
    onTestFinished(async ({ task }) => {
      if (task.result?.state === 'fail') await screenshot(page, 'failed-real-disk');
      await page.context().close();
    });
    const visit = { page, backend: 'distributed' } as const;
    await page.goto(`https://127.0.0.1:${config.port + 1000}/console/#/cluster`);
    await signIn(page, testKeys);
    await page.getByText('Everything is fine').waitFor();

    await disk.vanish();
    await page.getByText(`${disk.path}, is missing`).waitFor();
    expect(await button(page, 'Replace disk').count()).toBe(1);
    await page.getByText('4 of 5 disks online. Reads and writes work. No further disk may fail').waitFor();
    const ofHost = (host: string): Locator => page.getByRole('list', { name: host, exact: true });
    await ofHost(hosts[1])
      .getByRole('link', { name: 'Node 2 and Database 2: missing, fill unknown' })
      .waitFor();
    await ofHost(hosts[1])
      .getByRole('link', { name: /^Node 3: up, \d+% used, .* of 1\.\d+ GiB/ })
      .waitFor();
    await ofHost(hosts[2]).getByRole('link', { name: 'Node 4: up' }).waitFor();
    expect(await page.locator('.shelf h3 bdi').allTextContents()).toEqual([hosts[1], hosts[0], hosts[2]]);
    await expectFirstScreen(page);
    await inspect(visit, 'failed-overview');
    await page.getByRole('link', { name: 'Disks', exact: true }).click();
    await button(page, 'Replace the disk of Node 2').waitFor();
    await page.getByText('1 fault', { exact: true }).waitFor();
    await page.getByText('The shards of 1 node are out of reach').waitFor();
    await inspect(visit, 'failed-disks');
    await button(page, 'Replace the disk of Node 2').click();
    if (await isOnSystemDisk(directory)) {
      await button(page, 'Use the new disk').click();
      await page.getByRole('alert').getByText('no disk is mounted').waitFor();
      expect(await page.getByLabel('belongs on the system disk').isChecked()).toBe(false);
      expect(await readdir(disk.path)).toEqual([]);
    }
    await inspect(visit, 'replace-disk');
    await disk.replace();
    await button(page, 'Use the new disk').click();
    await page.getByText('Safe again').waitFor();
    await inspect(visit, 'replaced-disk');
    expect((await readdir(disk.path)).sort()).toEqual(['db', 'lost+found', 'shards']);
    for (const key of ['a', 'b', 'c', 'd']) await s3d('admin', 'object', 'inspect', 'data', key);
    await s3d('admin', 'health');
    await check();
    await button(page, 'Done').click();

    await button(page, 'Add a disk').click();
    await page.getByLabel('Host, an existing').fill(hosts[1]);
    await page.getByLabel('Mount point').fill(`${other.path}/second`);
    await page.getByLabel('Config file').fill(file);
    await button(page, 'Show the steps').click();
    await Promise.all(['second', 'offered'].map((name) => mkdir(join(other.path, name))));
    // A host of a cluster lacks this key.
    await rm(join(config.basePath, 'certs/ca.key'));
    const line = await page.getByRole('region', { name: 'Add command' }).innerText();
    await s3d(...line.split(' ').slice(1), '-system-disk', '-node-port', `${config.port + 45}`);
    await page.getByText('Node 5 has joined').waitFor();
    await page.keyboard.press('Escape');
    await button(page, 'Add a disk').click();
    await page.getByLabel('Disk that its host offers').selectOption(`${other.path}/offered on ${hosts[1]}`);
    await button(page, 'Add this disk').click();
    await page.getByLabel('belongs on that disk').check();
    await inspect(visit, 'offered-disk');
    await button(page, 'Add this disk').click();
    await page.getByText('is in service as node 6').waitFor();
    await page.getByLabel('Node 6', { exact: true }).getByText('offered/shards').waitFor();
    await manage(page, { name: 'Node 6', task: 'Remove it and free its disk' });
    await page.getByRole('dialog').getByRole('textbox').fill('Node 6');
    await button(page, 'Remove').click();
    await page.getByText('has begun').waitFor();
    await manage(page, { name: 'Node 3', task: 'Empty it (drain)' });
    await button(page, 'Drain').click();
    await page.getByLabel('Node 3', { exact: true }).getByText('drained').waitFor();
    await expect.poll(() => readFile(join(config.basePath, 'disks.json'), 'utf8')).toContain('released');
    await check();
    await manage(page, { name: 'Node 3', task: 'Use it again (activate)' });
    await button(page, 'Activate').click();
    await page.getByLabel('Node 3', { exact: true }).getByText('up', { exact: true }).waitFor();
    expect(problems).toEqual([]);
  },
);
