/**
 * The program behind `VolatileDisks` while the power is on: `power_supply.ts FOLDER DISKS SEED`. It mounts the disks, and
 * unmounts them when its parent disconnects or dies. After the cut every access fails, so no process hangs in the kernel.
 */
import { execFile, execFileSync } from 'node:child_process';
import { openSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { hasCode } from '../../base/system_errors.ts';
import { Random } from '../sim/random.ts';
import { CachedImage } from './cached_image.ts';
import { serveFiles } from './fuse_files.ts';

const run = promisify(execFile);
const [folder = '', count, seed] = process.argv.slice(2);
const random = new Random(Number(seed));
const images = Array.from(
  { length: Number(count) },
  (_, at) => new CachedImage(join(folder, `images/${at}`)),
);
const files = join(folder, 'files');
const disconnected = new Promise<void>((resolve) => process.once('disconnect', resolve));
let flushes = 0;
let fatalFlush = Infinity;
let isOn = true;

function tell(): void {
  // If the parent is gone, the disks must still be unmounted.
  process.send?.(flushes, () => undefined);
}

function cut(): void {
  if (!isOn) return;
  isOn = false;
  for (const image of images) {
    const share = random.pick([0, 0.5, 0.9, 1]);
    image.losePower(() => random.chance(share));
  }
  tell();
}

process.on('message', (flush: number) => {
  fatalFlush = flushes + flush;
  if (flush === 0) cut();
});

const device = openSync('/dev/fuse', 'r+');
execFileSync(
  'mount',
  ['-i', '-t', 'fuse', '-o', 'fd=3,rootmode=40000,user_id=0,group_id=0', 's3d-power', files],
  {
    stdio: ['ignore', 'ignore', 'inherit', device],
  },
);
const mounted = [files];
serveFiles(device, {
  images,
  allows: (access) => {
    if (access === 'flush' && ++flushes === fatalFlush) cut();
    return isOn;
  },
}).catch((error: unknown) => {
  // The files are unmounted. ENOENT: that happened while a request was being answered.
  if (!hasCode(error, 'ENODEV', 'ECONNABORTED', 'ENOENT')) throw error;
});
try {
  for (const at of images.keys()) {
    const path = join(folder, `disk-${at}`);
    // The kernel detaches the loop device when the file system is unmounted and its last file is closed.
    await run('mount', ['-o', 'loop', join(files, `${at}`), path]);
    mounted.unshift(path);
  }
  flushes = 0;
  tell();
  if (process.connected) await disconnected;
} catch (error) {
  process.stderr.write(`${String(error)}\n`);
} finally {
  cut();
  for (const path of mounted) await run('umount', ['--lazy', path]);
  // A mount namespace that was made meanwhile keeps copies of the mounts, and an exit would wait for the read of the device.
  process.kill(process.pid, 'SIGKILL');
}
