/** The settings of `bin/s3d` that depend on the machine. That script gives their reasons, and a test compares the two. */
import { readdirSync, readlinkSync, writeFileSync } from 'node:fs';
import { enableCompileCache } from 'node:module';
import { availableParallelism } from 'node:os';
import { cgroupLimits } from '../../../base/cgroups.ts';
import { native } from '../../../base/runtime/native.ts';
import { hasCode } from '../../../base/system_errors.ts';

const mib = 1024 * 1024;
/** Holds the user's `NODE_OPTIONS` while the process starts again. */
const savedOptions = 'S3D_SAVED_NODE_OPTIONS';

/** Applies the settings. glibc and V8 read theirs before any script runs, so the process may have to start again. */
export function applySettings(): void {
  const { env } = process;
  const saved = env[savedOptions];
  if (saved === undefined) {
    const early = earlySettings(env);
    // A restart would hide that an argument wasn't UTF-8.
    if (Object.keys(early).length > 0 && !process.argv.join().includes('\uFFFD'))
      restart({ ...env, ...early, [savedOptions]: env['NODE_OPTIONS'] ?? '' });
  } else {
    // The limit of the heap is not meant for programs that s3d starts.
    Reflect.deleteProperty(env, savedOptions);
    if (saved === '') delete env['NODE_OPTIONS'];
    else env['NODE_OPTIONS'] = saved;
  }
  nameProcess();
  // libuv reads this at the first call that needs a thread.
  env['UV_THREADPOOL_SIZE'] ||= '64';
  // The HTTP/3 library reads this when it is loaded.
  env['_RJEM_MALLOC_CONF'] ||= 'calloc_madvise_threshold:65536';
  const cache = env['XDG_CACHE_HOME'] || (env['HOME'] && `${env['HOME']}/.cache`);
  if (cache) enableCompileCache((env['NODE_COMPILE_CACHE'] ||= `${cache}/s3d`));
}

/** `top` and `pgrep` would show the name of Node.js. `process.title` won't do, because it overwrites the arguments. */
function nameProcess(): void {
  try {
    writeFileSync('/proc/self/comm', 's3d');
  } catch (error) {
    if (!hasCode(error, 'ENOENT', 'EACCES', 'EPERM', 'EROFS')) throw error;
  }
}

function earlySettings(env: NodeJS.ProcessEnv): Record<string, string> {
  const limits = cgroupLimits();
  const memoryMib = Math.floor(limits.memoryBytes / mib);
  const given = (name: string): number => (/^[1-9]\d*$/.test(env[name] ?? '') ? Number(env[name]) : Infinity);
  const cores = Math.min(availableParallelism(), limits.cores, given('S3D_CORES'));
  const arenas = Math.floor(Math.min(cores, memoryMib / 512, given('S3D_MEMORY_BYTES') / (512 * mib)));
  const options = env['NODE_OPTIONS'] ?? '';
  const settings: Record<string, string> = {};
  if (!env['MALLOC_ARENA_MAX']) settings['MALLOC_ARENA_MAX'] = String(arenas > 2 ? arenas : 1);
  if (memoryMib <= 4096 && !/max[-_]old[-_]space[-_]size/.test(options))
    settings['NODE_OPTIONS'] = `${options} --max-old-space-size=${Math.max(Math.floor(memoryMib / 2), 256)}`;
  return settings;
}

/** Replaces the program by itself. The process keeps its ID, so signals reach the server. */
function restart(env: NodeJS.ProcessEnv): void {
  for (const descriptor of inheritedDescriptors()) native?.keepOnExec(descriptor);
  process.execve?.(process.execPath, [process.argv0, ...process.argv.slice(2)], env);
}

/** Node.js has marked these to be closed, but an argument may name one, as the shell's `<(command)` does. */
function inheritedDescriptors(): number[] {
  const targets = new Map<number, string>();
  for (const name of unlessAbsent(() => readdirSync('/proc/self/fd')) ?? []) {
    const target = unlessAbsent(() => readlinkSync(`/proc/self/fd/${name}`));
    if (target !== undefined && Number(name) > 2) targets.set(Number(name), target);
  }
  // The event loops have descriptors without a file, and both ends of some pipes.
  const all = [...targets.values()];
  const isOwn = (target: string): boolean =>
    target.startsWith('anon_inode:') ||
    (target.startsWith('pipe:') && all.indexOf(target) !== all.lastIndexOf(target));
  return [...targets].filter(([, target]) => !isOwn(target)).map(([descriptor]) => descriptor);
}

function unlessAbsent<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return undefined;
    throw error;
  }
}
