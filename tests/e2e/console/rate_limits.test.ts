import { CreateBucketCommand } from '@aws-sdk/client-s3';
import { expect, test } from 'vitest';
import { button, fill } from './browser.ts';
import { inspect, onAnyBackend } from './visit.ts';

onAnyBackend((visit) => {
  test('a rate limit is added, changed and removed', async () => {
    const { page, s3 } = visit;
    const dialog = page.getByRole('dialog');
    const card = page.getByRole('region', { name: 'busy', exact: true });
    await s3.send(new CreateBucketCommand({ Bucket: 'busy' }));
    await visit.open('cluster/limits');
    await button(page, 'Add limit').press('Enter');
    await dialog.getByLabel('Kind').selectOption('bucket');
    await fill(dialog, { Name: 'bussy', 'Bytes a second': '50 MiB' });
    await button(dialog, 'Save').press('Enter');
    await dialog.getByText("there is no bucket 'bussy'").waitFor();
    await inspect(visit, 'rate-limit-form');
    await fill(dialog, { Name: 'busy' });
    await button(dialog, 'Save').press('Enter');
    await card.getByText('50.0 MiB a second').waitFor();
    await inspect(visit, 'rate-limits');

    await button(card, 'Change').press('Enter');
    await fill(dialog, { 'Requests a second': '200' });
    await button(dialog, 'Save').press('Enter');
    await card.getByText('200 a second').waitFor();
    expect(await card.innerText()).toContain('50.0 MiB a second');

    await button(card, 'Remove').press('Enter');
    await button(dialog, 'Remove').press('Enter');
    await page.getByText('No limits yet').waitFor();
  });
});
