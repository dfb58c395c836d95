/** Runs a script of commands of MinIO's clients against one store, and brings their outputs into a form that can be compared. */
import { execFile } from 'node:child_process';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { venv } from '../install_clients.ts';
import { installConda } from '../programs.ts';

interface Expectation {
  /** Whether the command must fail, at MinIO too. Of an error, only the code is compared. */
  readonly fails?: true;
  /** Names of the fields that aren't compared, at any depth, each with the reason. */
  readonly differs?: Readonly<Record<string, string>>;
}

export type Step = Expectation &
  (
    | /** Arguments of `mc --json`, divided by blanks. The alias `root` is the administrator, `$ROOT` its key, and `$URL` the store's address. */
      { readonly mc: string }
      /** Calls of methods of Python's `MinioAdmin`, such as `user_info("ann")`. */
    | { readonly python: readonly string[] }
  );

export interface Script {
  /** Files that the commands find in their folder. An object is written as JSON. */
  readonly files?: Readonly<Record<string, string | object>>;
  /** They may rely on each other, but not on those of other scripts. */
  readonly steps: readonly Step[];
}

export interface Side {
  readonly url: string;
  readonly keys: { readonly accessKeyId: string; readonly secretAccessKey: string };
  /** Folder for the files and for the config of mc. */
  readonly home: string;
  /** Address for `$FAR`: an s3d that all sides share, because MinIO hangs if it is its own tier. Default: its own. */
  readonly far?: string;
}

export interface Outcome {
  readonly hasFailed: boolean;
  /** The JSON values that the command has printed. */
  readonly output: unknown[];
}

/** Fields that differ between any two runs. Only the types of their values are compared. */
const varying = new Set(
  'lastModified time updatedAt timestamp CreateDate UpdateDate duration speed versionID versionId'.split(' '),
);

export async function prepare({ home }: Side, { files = {} }: Script): Promise<void> {
  await mkdir(home, { recursive: true });
  for (const [name, content] of Object.entries(files))
    await writeFile(join(home, name), typeof content === 'string' ? content : JSON.stringify(content));
}

/** Runs a step, and returns its outputs with `$URL` and `$ROOT` for the store's address and the administrator's key. */
export async function run({ url, keys, home, far = url }: Side, step: Step): Promise<Outcome> {
  const filled = (text: string): string =>
    text
      .replaceAll('$FAR', far)
      .replaceAll('$URL', url)
      .replaceAll('$HOST', new URL(url).host)
      .replaceAll('$ROOT', keys.accessKeyId);
  const [program, args] =
    'mc' in step
      ? [
          await installConda('mc', 'minio-client', { ignoresPath: true }),
          ['--json', ...filled(step.mc).split(' ')],
        ]
      : [join(venv, 'bin/python'), [join(import.meta.dirname, 'admin_calls.py'), ...step.python.map(filled)]];
  const env = {
    HOME: home,
    MC_HOST_root: url.replace('//', `//${keys.accessKeyId}:${keys.secretAccessKey}@`),
  };
  const { hasFailed, text } = await new Promise<{ hasFailed: boolean; text: string }>((resolve) => {
    execFile(program, args, { env, cwd: home, timeout: 120_000 }, (error, stdout, stderr) =>
      resolve({ hasFailed: error !== null, text: stdout + stderr }),
    );
  });
  const lines = text
    .replaceAll(home, '$HOME')
    .replaceAll(url, '$URL')
    .replaceAll(new URL(url).host, '$HOST')
    .replaceAll(keys.accessKeyId, '$ROOT')
    // Some commands of mc spread a value over several lines.
    .split(/\n(?![\s}\]])/)
    .filter((line) => line.trim() !== '');
  return { hasFailed, output: lines.map(parsed) };
}

function parsed(line: string): unknown {
  try {
    return JSON.parse(line);
  } catch {
    return line.trim();
  }
}

/** Returns what must be equal at both stores. Lists are sorted, because MinIO gives most of them in a random order. */
export function comparable(value: unknown, step: Step): unknown {
  // The policy of a service account is JSON in a text.
  if (typeof value === 'string' && value.startsWith('{')) return comparable(JSON.parse(value), step);
  if (Array.isArray(value))
    return value
      .map((item) => comparable(item, step))
      .sort((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1));
  if (typeof value !== 'object' || value === null) return value;
  const fields = Object.entries(value).filter(([name]) => step.differs?.[name] === undefined);
  if ('error' in value && 'status' in value && value.status === 'error')
    return step.differs?.['Code'] === undefined ? /"Code":"(\w*)"/.exec(JSON.stringify(value))?.[1] : 'error';
  return Object.fromEntries(
    fields
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([name, field]) => [name, varying.has(name) ? typeof field : comparable(field, step)]),
  );
}
