import { createHash } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { GetObjectCommand, type S3Client } from '@aws-sdk/client-s3';
import { chromium, type Locator, type Page } from 'playwright-core';
import type { Cluster } from '../../harness/cluster.ts';
import { testKeys } from '../../harness/test_config.ts';
import { attemptsUnderFaults, awsSdk } from '../../harness/aws_sdk.ts';
import { startDistributed } from '../servers.ts';

const flags = [
  '--headless',
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
];
export const patience = { timeout: 120_000 };

/** A cluster, and Chromium signed in to the console of its first gateway. */
export interface ConsoleFixture {
  readonly cluster: Cluster;
  /** Client of the second gateway. */
  readonly s3: S3Client;
  readonly page: Page;
  readonly url: string;
  readonly work: string;
  /** Uncaught errors, dialogs, and violations of the Content-Security-Policy. */
  readonly problems: string[];
  close(): Promise<void>;
}

/** Starts Chromium with its profile in the folder `work`. */
export async function openBrowser(
  work: string,
  more: readonly string[] = [],
): Promise<Pick<ConsoleFixture, 'page' | 'problems'>> {
  const context = await chromium.launchPersistentContext(join(work, 'profile'), {
    executablePath: '/usr/bin/chromium',
    args: [...flags, ...more],
    env: { ...process.env, LC_ALL: 'C.UTF-8' },
    ignoreHTTPSErrors: true,
    viewport: { width: 1200, height: 760 },
  });
  context.setDefaultTimeout(patience.timeout);
  const page = context.pages()[0]!;
  const problems: string[] = [];
  page.on('pageerror', (error) => problems.push(error.message));
  page.on('dialog', (dialog) => {
    problems.push(dialog.message());
    void dialog.dismiss();
  });
  page.on('console', (message) => {
    if (/Content.Security.Policy|Trusted/.test(message.text())) problems.push(message.text());
  });
  return { page, problems };
}

export async function openConsole(): Promise<ConsoleFixture> {
  const store = await startDistributed();
  const { cluster } = store;
  const work = await mkdtemp(join(tmpdir(), 's3d-console-'));
  const { page, problems } = await openBrowser(work);
  const url = cluster.nodes
    .get(0)!
    .stdout.find((line) => line.startsWith('console '))!
    .slice('console '.length);
  await page.goto(url);
  await signIn(page, testKeys);
  await button(page, 'Sign out').waitFor();
  const close = async (): Promise<void> => {
    await page.context().close();
    await store.stop();
    await rm(work, { recursive: true, force: true });
  };
  const s3 = awsSdk({ ...store.endpoints[1]!, attempts: attemptsUnderFaults });
  return { cluster, s3, page, url, work, problems, close };
}

export async function signIn(page: Page, keys: typeof testKeys): Promise<void> {
  await page.getByLabel('Access key ID').fill(keys.accessKeyId);
  await page.getByLabel('Secret access key').fill(keys.secretAccessKey);
  await page.keyboard.press('Enter');
}

export function button(parent: Page | Locator, name: string): Locator {
  return parent.getByRole('button', { name, exact: true });
}

/** Types into the fields with exactly these labels. */
export async function fill(parent: Page | Locator, fields: Record<string, string>): Promise<void> {
  for (const [label, value] of Object.entries(fields))
    await parent.getByLabel(label, { exact: true }).fill(value);
}

/** Creates a bucket in the console and opens it. */
export async function newBucket({ page, url }: ConsoleFixture, name: string): Promise<void> {
  await page.goto(url);
  await button(page, 'New bucket').click();
  await page.getByLabel('Name').fill(name);
  await page.keyboard.press('Enter');
  await page.getByText('Nothing here yet').waitFor();
}

/** Drags files and folders from the disk onto the page, with the events that the window system would send. */
export async function drop(page: Page, files: string[]): Promise<void> {
  const devtools = await page.context().newCDPSession(page);
  for (const type of ['dragEnter', 'dragOver', 'drop'] as const) {
    await devtools.send('Input.dispatchDragEvent', {
      type,
      x: 300,
      y: 300,
      data: { items: [], files, dragOperationsMask: 1 },
    });
  }
  await devtools.detach();
}

export async function screenshot(page: Page, name: string): Promise<void> {
  await page.screenshot({ path: `artifacts/console/${name}.png`, caret: 'initial' });
}

export async function sha256OfObject(s3: S3Client, object: { Bucket: string; Key: string }): Promise<string> {
  const { Body } = await s3.send(new GetObjectCommand(object));
  const hash = createHash('sha256');
  for await (const chunk of Body as AsyncIterable<Uint8Array>) hash.update(chunk);
  return hash.digest('hex');
}

/** Returns the query of the S3 request in a URL of `/console/s3`. */
export function s3Query(url: URL | string): URLSearchParams {
  return new URLSearchParams(new URL(url).searchParams.get('target')?.split('?')[1]);
}
