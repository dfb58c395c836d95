/** The aliases, in the file and the variables that MinIO's client uses. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdir, readdir, rename, stat, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { readPemFile, readTextFile } from '../../base/files/text_file.ts';
import { succeeds, unlessMissing } from '../../base/system_errors.ts';
import type { Call } from './command.ts';

export interface Alias {
  readonly url: string;
  readonly accessKey: string;
  readonly secretKey: string;
}

function folderOf(call: Call): string {
  return call.text('config-dir') ?? process.env['MC_CONFIG_DIR'] ?? join(process.env['HOME'] ?? '/', '.mc');
}

async function readAliases(call: Call): Promise<Map<string, Alias>> {
  const text = await unlessMissing(readTextFile(join(folderOf(call), 'config.json')));
  if (text === undefined)
    return new Map([['local', { url: 'http://localhost:9000', accessKey: '', secretKey: '' }]]);
  return new Map(Object.entries((JSON.parse(text) as { aliases?: Record<string, Alias> }).aliases ?? {}));
}

/** Changes the aliases. A health check and a script often set theirs at the same moment, so the commands take turns. */
export async function changeAliases(
  call: Call,
  change: (aliases: Map<string, Alias>) => void,
): Promise<void> {
  const folder = folderOf(call);
  await mkdir(folder, { recursive: true, mode: 0o700 });
  await using _turn = await lock(folder);
  const aliases = await readAliases(call);
  change(aliases);
  const next = join(folder, randomUUID());
  const entries = [...aliases].map(
    ([name, alias]) => [name, { api: 'S3v4', path: 'auto', ...alias }] as const,
  );
  await writeFile(next, JSON.stringify({ version: '10', aliases: Object.fromEntries(entries) }), {
    mode: 0o600,
  });
  await rename(next, join(folder, 'config.json'));
}

/** The lock is an abstract socket, because Linux frees that when a health check is killed at its timeout. */
async function lock(folder: string): Promise<AsyncDisposable> {
  const { dev, ino } = await stat(folder);
  const endMs = performance.now() + 10_000;
  for (;;) {
    const socket = createServer().listen(`\0s3d-mc-${dev}-${ino}`);
    if (await succeeds(once(socket, 'listening'), 'EADDRINUSE')) return socket;
    if (performance.now() > endMs) throw new Error(`another mc has locked ${folder} for ten seconds`);
    await sleep(20);
  }
}

/** Returns the alias with which a target begins, or undefined for a local path. */
export async function findAlias(call: Call, target: string): Promise<Alias | undefined> {
  const [name = ''] = target.split('/');
  const variable = process.env[`MC_HOST_${name}`] ?? '';
  if (variable === '') return (await readAliases(call)).get(name);
  // The secret isn't percent-encoded, and may have any character.
  const [, scheme, accessKey = '', secretKey = '', host] =
    /^(https?:\/\/)(?:([^:]*):(.*)@)?([^@]+)$/.exec(variable) ?? [];
  if (host === undefined) throw new Error(`MC_HOST_${name} must be http://KEY:SECRET@HOST:PORT`);
  return { url: `${scheme}${host}`, accessKey, secretKey };
}

export async function requireAlias(call: Call, target: string): Promise<Alias> {
  const alias = await findAlias(call, target);
  if (alias === undefined)
    throw new Error(`'${target}' doesn't begin with an alias; make one with 'mc alias set'`);
  return alias;
}

/** Returns the certificates of the authorities that the user has added. */
export async function readAuthorities(call: Call): Promise<string[]> {
  const folder = join(folderOf(call), 'certs/CAs');
  const names = (await unlessMissing(readdir(folder))) ?? [];
  return Promise.all(
    names.filter((name) => !name.startsWith('.')).map((name) => readPemFile(join(folder, name))),
  );
}
