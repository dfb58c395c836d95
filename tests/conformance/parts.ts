/** The parts of Ceph's suite. Each runs against a store of its own, because they need different users. */
import { s3dOutput } from '../harness/run_s3d.ts';
import type { TestConfig } from '../harness/test_config.ts';
import { prepareSts, stsConfig, stsFile } from './sts.ts';

/** The key in a section of the suite's settings, and the `user_id` and name by which the cases know it. */
export interface SuiteUser {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly id: string;
  readonly name: string;
}

export interface Preparation {
  /** Users that replace the usual ones, by section. */
  readonly users?: Readonly<Record<string, SuiteUser>>;
  /** Storage classes besides STANDARD. */
  readonly storageClasses?: readonly string[];
  /** Further sections of the suite's settings. */
  readonly settings?: string;
  /** Folder in which pytest runs, such as a patched copy. Default: the checkout. */
  readonly suite?: string;
  readonly stop?: () => Promise<void>;
}

export interface Part {
  readonly files: readonly string[];
  /** pytest's expression (`-m`) that chooses among the cases of the files. Default: all. */
  readonly marks?: string;
  /** Cases that count all buckets. They come first and run alone. */
  readonly lonely?: readonly string[];
  /** Whether the cases share users or roles, so that they must run one at a time. */
  readonly isSerial?: boolean;
  /** Further tables of the store's config. */
  readonly config?: string;
  /** Runs after the store has started. */
  readonly prepare?: (place: { readonly config: TestConfig; readonly suite: string }) => Promise<Preparation>;
}

const transitionMarks = 'lifecycle_transition and not cloud_transition';

export const parts: Readonly<Record<string, Part>> = {
  s3: {
    files: ['s3tests/functional/test_s3.py', 's3tests/functional/test_headers.py'],
    lonely: ['s3tests/functional/test_s3.py::test_list_buckets_paginated'],
    marks: `not (${transitionMarks})`,
  },
  // With three classes, the part `s3` would repeat each of its copies nine times.
  transitions: {
    files: ['s3tests/functional/test_s3.py'],
    marks: transitionMarks,
    config: ['name = "WARM"\ndata = 2\nparity = 2', 'name = "COLD"\ndata = 4\nparity = 1']
      .map((keys) => `[[storage_classes]]\n${keys}\n`)
      .join(''),
    prepare: async () => ({ storageClasses: ['WARM', 'COLD'] }),
  },
  iam: {
    files: ['s3tests/functional/test_iam.py'],
    isSerial: true,
    // The roots give themselves keys and `alt` gets policies, which users of the config can't.
    prepare: async ({ config }) => ({
      users: {
        'iam root': {
          ...(await addUser(config, ['root1', '-account', '111111111111', '-admin'])),
          id: '111111111111',
          name: 'main',
        },
        'iam alt root': {
          ...(await addUser(config, ['root2', '-account', '222222222222', '-admin'])),
          id: '222222222222',
          name: 'other',
        },
        's3 alt': { ...(await addUser(config, ['alt', '-account', '111111111111'])), id: 'alt', name: 'alt' },
      },
    }),
  },
  sts: {
    files: [stsFile],
    isSerial: true,
    config: stsConfig,
    prepare: async (place) => {
      const alt = await addUser(place.config, ['alt', '-account', '111111111111']);
      return { ...(await prepareSts(place)), users: { 's3 alt': { ...alt, id: 'alt', name: 'alt' } } };
    },
  },
};

/** Returns the name of a run in artifacts/conformance/ and in reasons.toml. */
export function runName(backend: string, part: string): string {
  return part === 's3' ? backend : `${backend}-${part}`;
}

async function addUser(
  config: TestConfig,
  words: readonly string[],
): Promise<Omit<SuiteUser, 'id' | 'name'>> {
  const answer = await s3dOutput(['admin', 'user', 'add', ...words, '-json', '-config', config.file]);
  const pair = JSON.parse(answer) as { access_key_id: string; secret_access_key: string };
  return { accessKeyId: pair.access_key_id, secretAccessKey: pair.secret_access_key };
}
