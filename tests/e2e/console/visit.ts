import { mkdtemp } from 'node:fs/promises';
import { join } from 'node:path';
import type { S3Client } from '@aws-sdk/client-s3';
import axe from 'axe-core';
import type { Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect } from 'vitest';
import { awsSdk } from '../../harness/aws_sdk.ts';
import type { Endpoint } from '../../harness/endpoint.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { testKeys, writeTestConfig } from '../../harness/test_config.ts';
import { button, openBrowser, screenshot, signIn } from './browser.ts';

const stores = {
  filesystem: { nodes: 0, databases: 0 },
  distributed: { nodes: 5, databases: 1 },
  postgres: { nodes: 5, databases: 'postgres' },
} as const;
type Backend = keyof typeof stores;

/** `S3D_TEST_BACKENDS` chooses others, such as `filesystem` alone or `postgres`. */
const backends = (process.env['S3D_TEST_BACKENDS'] ?? 'filesystem,distributed').split(',') as Backend[];
const desktop = { width: 1200, height: 760 };
const phone = { width: 390, height: 760 };

/** A store in one process, and Chromium at its console. Each test begins on the first page, as the administrator. */
export interface Visit {
  readonly backend: Backend;
  readonly page: Page;
  readonly url: string;
  readonly endpoint: Endpoint;
  /** Client with the administrator's key. */
  readonly s3: S3Client;
  readonly configFile: string;
  readonly work: string;
  /** Loads the console anew at an address such as `buckets?bucket=photos`. */
  open(route: string): Promise<void>;
  /** Ends the session, and signs in with another key. */
  signInAs(keys: typeof testKeys): Promise<void>;
}

/** TOML for the end of the config, for all backends or by backend. */
type Extra = string | Partial<Record<Backend, string>>;

/** Defines tests of pages that differ between the backends. They run once for each. */
export function onEachBackend(define: (visit: Visit) => void, extra: Extra = ''): void {
  defineVisits(define, { on: backends, extra });
}

/** Defines tests of pages that are the same on all backends. `make e2e SHORT=1` runs them only on the last one. */
export function onAnyBackend(define: (visit: Visit) => void, extra: Extra = ''): void {
  defineVisits(define, { on: process.env['S3D_TEST_SHORT'] === '1' ? backends.slice(-1) : backends, extra });
}

function defineVisits(define: (visit: Visit) => void, { on, extra }: { on: Backend[]; extra: Extra }): void {
  describe.each(on)('%s', (backend) => {
    let problems: string[];
    let user: typeof testKeys | undefined;
    const cleanUps: (() => Promise<unknown>)[] = [];
    const visit = {
      backend,
      async open(route: string) {
        // Another document of the same origin forces a load, without the cost of a new browser process.
        await visit.page.goto(`${visit.url}icon.svg`);
        await visit.page.goto(`${visit.url}#/${route}`);
      },
      async signInAs(keys: typeof testKeys) {
        await visit.page.context().clearCookies();
        await visit.open('');
        await signIn(visit.page, keys);
        await button(visit.page, 'Sign out').waitFor();
        user = keys;
      },
    } as Visit;

    beforeAll(async () => {
      const toml = typeof extra === 'string' ? extra : (extra[backend] ?? '');
      const config = await writeTestConfig({ ...stores[backend], extra: toml });
      cleanUps.unshift(() => config.remove());
      const server = await ServerProcess.start({
        name: backend,
        args: ['-backend', backend === 'filesystem' ? backend : 'distributed', '-config', config.file],
        logFile: join(config.directory, 'server.log'),
      });
      cleanUps.unshift(() => server.kill('SIGTERM'));
      const work = await mkdtemp(join(config.directory, 'work-'));
      const browser = await openBrowser(work);
      cleanUps.unshift(() => browser.page.context().close());
      problems = browser.problems;
      browser.page.setDefaultTimeout(Number(process.env['S3D_TEST_PATIENCE_MS'] ?? 60_000));
      const endpoint = { url: server.url, caFile: join(config.basePath, 'certs', 'ca.pem') };
      const url = `https://127.0.0.1:${config.port + 1000}/console/`;
      Object.assign(visit, {
        page: browser.page,
        url,
        endpoint,
        s3: awsSdk(endpoint),
        configFile: config.file,
        work,
      });
    });
    beforeEach(() => (user === testKeys ? visit.open('') : visit.signInAs(testKeys)));
    afterEach(async ({ task }) => {
      if (task.result?.state === 'fail') await screenshot(visit.page, `failed${task.id}`);
      await visit.page.unrouteAll();
      expect([...new Set(problems.splice(0))]).toEqual([]);
    });
    afterAll(async () => {
      for (const cleanUp of cleanUps) await cleanUp();
    });
    define(visit);
  });
}

/**
 * Checks the page as it is now: axe finds no serious fault in either theme, and nothing is wider than a phone.
 * With `S3D_TEST_SCREENSHOTS=1`, it also leaves three screenshots.
 */
export async function inspect(
  { page, backend }: Pick<Visit, 'page' | 'backend'>,
  name: string,
): Promise<void> {
  await page.locator('.loading').first().waitFor({ state: 'detached' });
  if (await page.evaluate('window.axe === undefined')) await page.evaluate(axe.source);
  const looks = [
    { look: 'dark', size: desktop, colorScheme: 'dark', rules: ['color-contrast'] },
    { look: 'phone', size: phone, colorScheme: 'light', rules: ['scrollable-region-focusable'] },
    { look: 'light', size: desktop, colorScheme: 'light', rules: undefined },
  ] as const;
  for (const { look, size, colorScheme, rules } of looks) {
    await page.setViewportSize(size);
    await page.emulateMedia({ colorScheme });
    if (process.env['S3D_TEST_SCREENSHOTS'] === '1') await screenshot(page, `${name}-${backend}-${look}`);
    const options = JSON.stringify({ resultTypes: ['violations'], preload: false, runOnly: rules });
    const violations = await page.evaluate<axe.Result[]>(`axe.run(${options}).then((all) => all.violations)`);
    const serious = violations.filter(({ impact }) => impact === 'serious' || impact === 'critical');
    const faults = serious.flatMap(({ id, nodes }) =>
      nodes.map(({ html }) => `${id}: ${html.slice(0, 200)}`),
    );
    expect(faults, `${name}, ${look}`).toEqual([]);
    const tooWide = await page.evaluate(
      `[...document.querySelectorAll('html, main, dialog')].filter((box) => box.scrollWidth > box.clientWidth).map((box) => box.localName)`,
    );
    expect(tooWide, `${name}, ${look}: scrolls sideways`).toEqual([]);
  }
}
