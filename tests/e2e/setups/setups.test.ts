/** Public setups of MinIO, with only the image changed. README.md says how to add and select them. */
import { globSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, describe, test, vi } from 'vitest';
import { useStore } from './application.ts';
import { Deployment, preparePrograms, type Programs } from './deployment.ts';
import { imageCases } from './image_cases.ts';
import { deadlineSeconds, readSample, type Setup } from './setup.ts';

let folder: string;
let programs: Programs;

vi.setConfig({ maxConcurrency: 2 });
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 's3d-setups-'));
  programs = await preparePrograms(folder);
}, 600_000);
afterAll(() => rm(folder, { recursive: true, force: true }));

/** Runs the setup with the real MinIO, which also shows that its facts are right. Returns the volumes. */
async function fillByMinio(setup: Setup): Promise<string> {
  await using deployment = await Deployment.create(setup, { ...programs, isMinio: true });
  await deployment.start();
  await useStore(deployment, { name: 'old' });
  return deployment.volumes;
}

/** Runs the setup with our image, and returns the seconds until it was healthy. */
async function runSetup(setup: Setup, volumes?: string): Promise<number> {
  await using deployment = await Deployment.create(setup, {
    ...programs,
    ...(volumes !== undefined && { volumes }),
  });
  const seconds = await deployment.start();
  await useStore(deployment, { name: 'new', ...(volumes !== undefined && { earlier: 'old' }) });
  return seconds;
}

function withKey(setup: Setup): Setup {
  const [user = '', password = ''] = setup.app.key.split(':');
  return { ...setup, env: { ...setup.env, MINIO_ROOT_USER: user, MINIO_ROOT_PASSWORD: password } };
}

for (const file of globSync(join(import.meta.dirname, 'samples/*.toml')).toSorted()) {
  const setups = Object.entries(readSample(file));
  const working = setups.filter(([, { app, fails }]) => !app.default_key && fails === undefined);

  describe(`the ${basename(file, '.toml')} sample, of which ${working.length} of ${setups.length} work`, () => {
    for (const [name, given] of setups) {
      const { app, fails, hosts } = given;
      // A short deadline is meant for a machine that does little else.
      const options = { concurrent: deadlineSeconds(given) >= 20 && hosts.length === 1 };
      if (app.default_key)
        test(`${name} fails: there is no default password`, options, async ({ expect }) => {
          await expect(runSetup(given)).rejects.toThrow(
            /InvalidAccessKeyId|Access Key Id|exit code 78.*ROOT_PASSWORD/is,
          );
        });
      const [title, setup] = app.default_key
        ? [`${name}, with its password set,`, withKey(given)]
        : [name, given];
      for (const [kind, place] of [
        ['new', 'new volumes'],
        ['switched', "MinIO's volumes"],
      ] as const) {
        const error = fails?.[kind];
        const outcome = error === undefined ? `works on ${place}` : `fails on ${place}: ${fails?.reason}`;
        test(`${title} ${outcome}`, options, async ({ expect, annotate }) => {
          const running = runSetup(setup, kind === 'switched' ? await fillByMinio(setup) : undefined);
          if (error !== undefined) await expect(running).rejects.toThrow(error);
          else await annotate(`healthy after ${(await running).toFixed(1)} of ${deadlineSeconds(setup)} s`);
        });
      }
    }
  });
}

describe('the image', () => imageCases(() => programs));
