import { expect, test } from 'vitest';
import { button } from './browser.ts';
import { inspect, onAnyBackend } from './visit.ts';

onAnyBackend((visit) => {
  test('the first page needs at most 100 KB of compressed script, and other pages load when opened', async () => {
    const { page } = visit;
    const scripts = () =>
      page.evaluate<{ name: string; encodedBodySize: number }[]>(
        `performance.getEntriesByType('resource').filter(({ name }) => name.endsWith('.js')).map((entry) => entry.toJSON())`,
      );
    await inspect(visit, 'first-page');
    const first = await scripts();
    const bytes = first.reduce((sum, { encodedBodySize }) => sum + encodedBodySize, 0);
    expect(bytes).toBeGreaterThan(5_000);
    expect(bytes).toBeLessThan(100_000);
    await page.getByRole('link', { name: 'Preferences' }).click();
    await page.getByLabel('Theme').waitFor();
    expect((await scripts()).length).toBeGreaterThan(first.length);
    expect(await page.title()).toBe('Preferences · s3d');
    await page.locator('main:focus').waitFor();
    await inspect(visit, 'preferences');

    await visit.open('cluster/settings');
    await button(page, 'Export').waitFor();
    expect(await page.title()).toBe('Settings · s3d');
    for (const key of ['Tab', 'Enter', 'Tab']) await page.keyboard.press(key);
    expect(await page.locator(':focus').textContent()).toBe('Overview');
    await page.setViewportSize({ width: 390, height: 760 });
    expect((await page.getByText('These change without a restart.').boundingBox())?.height).toBeLessThan(30);
    await page.setViewportSize({ width: 1200, height: 760 });
  });

  test('a page whose script is missing offers a reload', async () => {
    const { page } = visit;
    await button(page, 'New bucket').first().waitFor();
    await page.route('**/part-*.js', (route) => route.abort());
    await page.getByRole('link', { name: 'Preferences' }).click();
    await page.getByText("This part of the console didn't load").waitFor();
    await page.unrouteAll();
    await button(page, 'Reload').click();
    await page.getByLabel('Theme').waitFor();
  });
});
