/** `auth/` and the console may not import `s3/`, so they name the settings again. These tests compare their lists. */
import { readdir } from 'node:fs/promises';
import { describe, expect, it, vi } from 'vitest';
import { actionAdvice, knownActions, knownObjectActions } from '../../auth/actions.ts';
import { signsParameter } from '../../auth/signature_v2.ts';
import { openHarness, textOf } from '../testing/harness.ts';
import { servedSettings, settingsInOrder, settingTable } from './table.ts';

interface Form {
  readonly subresource: string;
  readonly rights: readonly string[];
  readonly root: string;
  readonly absent?: string;
  readonly removal?: string;
}

vi.mock('../../console/bucket_settings/setting.tsx', () => ({ xmlSetting: (form: Form) => form }));

/** Returns what the console's files pass to `xmlSetting`. Its types need a browser, so the files are loaded by name. */
async function consoleForms(): Promise<Form[]> {
  const folder = new URL('../../console/bucket_settings/', import.meta.url);
  const files = (await readdir(folder)).filter((file) => file.endsWith('.tsx'));
  const modules: object[] = [];
  for (const file of files) modules.push((await import(new URL(file, folder).pathname)) as object);
  return modules
    .flatMap((module): unknown[] => Object.values(module))
    .filter((value): value is Form => typeof value === 'object' && value !== null && 'subresource' in value);
}

describe('the table of bucket settings', () => {
  it('has each setting under its name', () => {
    expect(Object.values(settingTable).map(({ name }) => name)).toEqual(Object.keys(settingTable));
  });

  it('keeps the settings that an order does not name', () => {
    const names = settingsInOrder(['website', 'acl'], ['cors']).map(({ name }) => name);
    expect([names[0], names[1], names.at(-1)]).toEqual(['website', 'acl', 'cors']);
    expect(names.toSorted()).toEqual(Object.keys(settingTable).sort());
  });
});

describe.each(servedSettings)('auth knows the bucket setting $name', (setting) => {
  const operations = [setting.get, setting.put, setting.delete ?? []].flat();

  it('by actions that a policy may name for a bucket', () => {
    const actions = operations.map(({ action }) => action.toLowerCase());
    expect(actions.filter((one) => !knownActions.has(one) || knownObjectActions.has(one))).toEqual([]);
  });

  it('by the names of operations that are mistaken for actions', () => {
    for (const { name, action } of operations) {
      const advice = actionAdvice(`s3:${name}`, []);
      const isAction = `s3:${name}`.toLowerCase() === action.toLowerCase();
      expect(advice, name).toBe(isAction ? '' : `; did you mean '${action}'?`);
    }
  });

  it('by a sub-resource that signature version 2 covers', () => {
    expect(signsParameter(setting.subresource)).toBe(true);
  });
});

describe('the console', () => {
  it('has a form for each XML setting that can be changed', async () => {
    const changeable = servedSettings.filter(
      (of) => of.document !== undefined && of.name !== 'request-payment',
    );
    expect((await consoleForms()).map(({ subresource }) => subresource).sort()).toEqual(
      changeable.map(({ subresource }) => subresource).sort(),
    );
  });

  it('names the actions, root, error and removal that each setting declares', async () => {
    const s3 = await openHarness();
    await s3.send({ method: 'PUT', target: '/bkt' });
    const forms = await consoleForms();
    for (const { subresource, document, get, put, delete: deletion, apply } of servedSettings) {
      const form = forms.find((one) => one.subresource === subresource);
      if (form === undefined) continue;
      const [read, write] = form.rights.map((text) => new Set(text.match(/s3:\w+/g)));
      const answer = await (await s3.send({ target: `/bkt?${subresource}` })).text();
      expect(
        { read, write, root: form.root, absent: form.absent, removal: form.removal },
        subresource,
      ).toEqual({
        read: new Set([get.action]),
        write: new Set([put.action, (deletion ?? put).action]),
        root: document?.root,
        absent: textOf(answer, 'Code'),
        removal: 'skipped' in apply ? undefined : apply.remove?.method,
      });
    }
  });
});
