/** The Debian packages that the tests install, and the system that they are installed on. */
import { existsSync, mkdirSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { userEnvironment } from '../../../../docs/clone.ts';
import { earlierProgram } from '../../../../upgrade/earlier_version.ts';
import { revisionOf } from '../../../../upgrade/releases.ts';
import { installDebian } from '../../../programs.ts';
import { run, type Environment } from '../../namespaces.ts';

const cache = resolve('artifacts/clients/systemd');
const environment = { ...userEnvironment(), DPKG_DEB_COMPRESSOR_TYPE: 'none' } as Environment;

/** Returns a folder that is kept between runs. The script fills `$folder`, which gets its name only when it is complete. */
async function cached(name: string, script: string, ...args: readonly string[]): Promise<string> {
  const path = resolve(cache, name);
  mkdirSync(cache, { recursive: true });
  const once = `[ ! -e "$0" ] || exit 0
    folder=$0.part; rm -rf --one-file-system "$folder"; mkdir "$folder"; ${script}; mv "$folder" "$0"`;
  await run(['flock', `${path}.lock`, 'unshare', '--mount', 'sh', '-ec', once, path, ...args], environment);
  return path;
}

/** Returns the root folder of a minimal Debian with systemd and what the package depends on. It has no Node.js. */
export async function debianRoot(): Promise<string> {
  await installDebian(['debootstrap']);
  // Only the packages up to 0.13 need libatomic1.
  const packages = 'systemd,dbus,sudo,adduser,procps,libatomic1';
  return cached('bookworm', `debootstrap --variant=minbase --include=${packages} bookworm "$folder"`);
}

/** Builds the package of this checkout into a folder. */
export async function buildPackage(folder: string): Promise<void> {
  await installDebian(['build-essential', 'debhelper']);
  await run([process.execPath, 'packaging/deb/run.ts', folder], environment);
}

/** Returns a folder with the package of the release before this one, built from the files of its commit. */
export async function previousPackage(): Promise<string> {
  const name = `release-${revisionOf('')}`;
  if (existsSync(resolve(cache, name))) return resolve(cache, name);
  await installDebian(['build-essential', 'debhelper']);
  const checkout = dirname(dirname(earlierProgram('')));
  return cached(name, 'make -C "$1" deb; mv "$1"/artifacts/s3d_*.deb "$folder"', checkout);
}
