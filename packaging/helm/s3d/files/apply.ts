/**
 * Applies the declaration that the argument names, and removes the users that an earlier one has made and this one lacks.
 * `s3d admin apply -prune` can't do that, because it would also remove users that were made in other ways.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

interface User {
  readonly name: string;
  readonly account_id: string;
  readonly tags?: readonly { readonly key: string; readonly value: string }[];
}

const file = process.argv[2] ?? '';
const content = readFileSync(file, 'utf8');
// A kubelet can start the pod before it has seen the change of the ConfigMap. It then starts the container again.
if (createHash('sha256').update(content).digest('hex') !== process.env['CHECKSUM'])
  throw new Error(`${file} is of another revision than this Job`);
// The first process of a container ignores signals that it doesn't handle, and the next revision's Job must be alone.
process.on('SIGTERM', () => process.exit(1));

const declaration = JSON.parse(content, (key, value: unknown) =>
  // Parts of the declaration are applied from another folder.
  key === 'secret_access_key_file' ? resolve(dirname(file), String(value)) : value,
) as { account_id: string; users?: Record<string, unknown>; buckets?: object };
const declared = Object.keys(declaration.users ?? {});

// Removals come first, so that a mistake in the declaration can't keep them from happening.
for (const { name, account_id: account, tags = [] } of await listUsers()) {
  const isOfChart = tags.some(({ key, value }) => key === 'managed-by' && value === 's3d-chart');
  if (isOfChart && account === declaration.account_id && !declared.includes(name.toLowerCase()))
    admin('user', 'remove', `${account}:${name}`);
}
if (Object.keys(declaration).length > 1 && !admin('apply', file)) applyUsersAlone();

/** One mistake refuses a whole declaration. It must not keep the other users on a wider policy or an old secret. */
function applyUsersAlone(): void {
  const folder = mkdtempSync(join(tmpdir(), 's3d-apply-'));
  const part = join(folder, 'user.json');
  for (const [name, user] of Object.entries(declaration.users ?? {})) {
    writeFileSync(part, JSON.stringify({ account_id: declaration.account_id, users: { [name]: user } }));
    admin('apply', part);
  }
  rmSync(folder, { recursive: true });
}

/** Waits for the store, which a new release is still starting. */
async function listUsers(): Promise<readonly User[]> {
  for (;;) {
    try {
      const answer = execFileSync('s3d', ['admin', 'user', 'list', '-json'], { maxBuffer: Infinity });
      return (JSON.parse(answer.toString()) as { users: User[] }).users;
    } catch (error) {
      // The command has printed why it failed.
      if (typeof (error as { status?: unknown }).status !== 'number') throw error;
      await sleep(10_000);
    }
  }
}

/** Returns whether the command has succeeded. If not, the Job fails at its end. */
function admin(...args: readonly string[]): boolean {
  const { status, error } = spawnSync('s3d', ['admin', ...args], { stdio: 'inherit' });
  if (error !== undefined) throw error;
  if (status !== 0) process.exitCode = 1;
  return status === 0;
}
