/** Holds a start until its disks are mounted. Otherwise it would make a second store in their mount points, or serve one. */
import { readdir } from 'node:fs/promises';
import { z } from 'zod';
import {
  isBelow,
  mountOf,
  readMounts,
  readNamedMounts,
  type Mount,
  type NamedMount,
} from '../../../base/files/mount_table.ts';
import { unlessMissing } from '../../../base/system_errors.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import { sleep } from '../../../base/time/clock.ts';
import type { Environment } from '../../config/environment.ts';
import { exitCodes, UsageError } from '../../errors.ts';
import { realPathOf } from '../links.ts';
import { HostMemory } from './host_memory.ts';

/** The folders whose disks aren't mounted, each with the reason why one is expected. */
export type Unmounted = ReadonlyMap<string, string>;

interface Waiting {
  readonly say: (line: string) => void;
  readonly env?: Environment;
  /** Whether the operator has said that the folders are where they belong. Default: `S3D_ALLOW_SYSTEM_DISK`. */
  readonly allowsSystemDisk?: boolean;
  /** False for a command that somebody is watching. */
  readonly waits?: boolean;
  /** Says whether the start can do with these of the folders: after a short wait, or only at the limit. */
  readonly canGoOn?: (mounted: readonly string[]) => Promise<'soon' | 'late' | 'never'>;
}

/** As long as systemd waits for a device. */
const defaultLimitSeconds = 90;
const soonMs = 5000;
const pauseMs = 250;

const seenSchema = z.object({ version: z.literal(1), point: z.string(), root: z.string() });

/**
 * Waits for the mounts that the absolute paths were on at an earlier start, or that the system's config names. Then it
 * remembers the present ones.
 * @returns those that are still missing, which only `canGoOn` allows
 * @throws UsageError of the kind `unavailable` at the limit
 */
export async function awaitMounts(paths: readonly string[], options: Waiting): Promise<Unmounted> {
  const { say, env = process.env, allowsSystemDisk = env['S3D_ALLOW_SYSTEM_DISK'] === 'on' } = options;
  const limitMs = options.waits === false ? 0 : limitOf(env);
  const memory = new HostMemory(env, 'mounts');
  const remembering = <T>(call: Promise<T>): Promise<T | 'unknown'> =>
    call.catch((error: unknown) => {
      say(`warning: can't use the list of the mounts that s3d has seen: ${messageOf(error)}`);
      return 'unknown' as const;
    });
  const seen = await Promise.all(paths.map((path) => remembering(seenMount(memory, path))));
  const named = allowsSystemDisk ? [] : await readNamedMounts();
  const look = (): Promise<Found[]> => inspect(paths, { seen: allowsSystemDisk ? [] : seen, named });
  const found = await untilMounted(look, { ...options, limitMs });
  const present = found.filter(({ reason }) => reason === undefined);
  const changed = present.filter(({ path, mount }) => {
    const before = seen[paths.indexOf(path)];
    return typeof before === 'object' && (before.point !== mount?.point || before.root !== mount.root);
  });
  await remembering(Promise.all(changed.map(({ path }) => memory.forget(path))));
  const mounts = new Map(
    present.flatMap(({ path, mount }) =>
      mount === undefined || mount.point === '/' ? [] : [[path, mount] as const],
    ),
  );
  const problem =
    mounts.size === 0
      ? undefined
      : await remembering(
          memory.write(
            mounts,
            [...mounts.values()].map(({ point }) => point),
          ),
        );
  if (problem !== undefined && named.every(({ point }) => !paths.some((path) => isBelow(path, point))))
    say(
      `s3d can't remember that ${[...mounts.keys()].join(', ')} must be mounted (${problem}); XDG_STATE_HOME names a folder for that`,
    );
  return unmountedOf(found);
}

/** Like `awaitMounts`, for a command that makes a store: it doesn't wait, and leaves the warnings to the first start. */
export async function requireMounts(paths: readonly string[]): Promise<void> {
  await awaitMounts(paths, { waits: false, say: () => undefined });
}

/** Returns the mount on which a path was at the last start. */
async function seenMount(memory: HostMemory, path: string): Promise<Mount | undefined> {
  return (await memory.read(path)).flatMap(({ fields }) => seenSchema.safeParse(fields).data ?? [])[0];
}

interface Found {
  readonly path: string;
  readonly mount: Mount | undefined;
  /** Why the path should be on another mount. */
  readonly reason: string | undefined;
}

async function untilMounted(
  look: () => Promise<Found[]>,
  { say, canGoOn, limitMs }: Waiting & { readonly limitMs: number },
): Promise<Found[]> {
  const beganMs = performance.now();
  // As the first process of a container, this one would ignore the signals while it waits.
  const stop = (): never => process.exit(exitCodes.ok);
  let last = { text: '', outlook: 'never' };
  try {
    for (;;) {
      const found = await look();
      const missing = [...unmountedOf(found)].map(([path, reason]) => `${path} (${reason})`);
      if (missing.length === 0) return found;
      const text = missing.join(', ');
      if (text !== last.text) {
        if (last.text === '') process.on('SIGTERM', stop).on('SIGINT', stop);
        if (limitMs > 0) say(`waiting for a disk to be mounted at ${text}`);
        const mounted = found.flatMap(({ path, reason }) => (reason === undefined ? path : []));
        last = { text, outlook: (await canGoOn?.(mounted)) ?? 'never' };
      }
      const waitedMs = performance.now() - beganMs;
      if (last.outlook === 'soon' && waitedMs >= soonMs) return found;
      if (waitedMs >= limitMs) {
        if (last.outlook !== 'never') return found;
        throw new UsageError(
          `no disk is mounted at ${text}, and nothing was changed; mount it, or set S3D_ALLOW_SYSTEM_DISK=on if no disk belongs there any more`,
          { kind: 'unavailable' },
        );
      }
      await sleep(pauseMs);
    }
  } finally {
    process.off('SIGTERM', stop).off('SIGINT', stop);
  }
}

function unmountedOf(found: readonly Found[]): Unmounted {
  return new Map(
    found.flatMap(({ path, reason }) => (reason === undefined ? [] : [[path, reason] as const])),
  );
}

async function inspect(
  paths: readonly string[],
  {
    seen,
    named,
  }: { readonly seen: readonly (Mount | 'unknown' | undefined)[]; readonly named: readonly NamedMount[] },
): Promise<Found[]> {
  const mounts = await readMounts();
  if (mounts === undefined) return [];
  const isMounted = (point: string): boolean => mounts.some((mount) => mount.point === point);
  const absent: NamedMount[] = [];
  const all = (await readMounts({ withSelfBound: true })) ?? [];
  for (const { point, file, mayBeSelfBound } of named.filter((one) => !isMounted(one.point))) {
    const real = await realPathOf(point);
    const isBound = mayBeSelfBound === true && all.some((mount) => mount.point === real);
    if (!isMounted(real) && !isBound) absent.push({ point: real, file });
  }
  return Promise.all(
    paths.map(async (path, at) => {
      const real = await realPathOf(path);
      const [mount, before] = [mountOf(real, mounts), seen[at]];
      const entry = absent.find(({ point }) => isBelow(real, point));
      if (entry !== undefined) return { path, mount, reason: `${entry.file} names ${entry.point}` };
      if (before === 'unknown') {
        const isBare = mount?.point === '/' && (await isEmpty(real));
        return {
          path,
          mount,
          reason: isBare ? "it is empty, and s3d can't tell whether it had a disk" : undefined,
        };
      }
      const isGone =
        before !== undefined &&
        isBelow(real, before.point) &&
        (!isMounted(before.point) || (await isBoundMountPoint(real, { before, mount })));
      return {
        path,
        mount,
        reason: isGone ? `${before.point} was a mount point at an earlier start` : undefined,
      };
    }),
  );
}

/** In a container, a volume is always a mount. If its host lacks the disk, that shows the empty mount point of the host. */
async function isBoundMountPoint(
  path: string,
  { before, mount }: { readonly before: Mount; readonly mount: Mount | undefined },
): Promise<boolean> {
  if (mount?.point !== before.point || mount.root === before.root) return false;
  if (before.root !== '/' && !mount.root.endsWith(before.root)) return false;
  return isEmpty(path);
}

async function isEmpty(path: string): Promise<boolean> {
  return ((await unlessMissing(readdir(path), 'ENOTDIR', 'EACCES')) ?? []).length === 0;
}

function limitOf(env: Environment): number {
  const text = env['S3D_MOUNT_WAIT'] ?? '';
  if (!/^\d{0,6}$/.test(text)) throw new UsageError('S3D_MOUNT_WAIT: expected a number of seconds');
  return 1000 * (text === '' ? defaultLimitSeconds : Number(text));
}
