/** Archives of the image, which podman, Docker and containerd load as `docker.io/library/s3d:VERSION`. They are kept between runs. */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { contextEntries } from '../../../../packaging/image/dockerfile.ts';
import { revisionOf } from '../../../upgrade/releases.ts';
import { run } from '../namespaces.ts';

const folder = resolve('artifacts/clients/images');
/** Files that the build gets, but that have no effect on the image. */
const unused = /^packaging\/(?:deb|helm|monitoring|release|systemd)\/|\.test\.ts$|\.md$/;

/** Returns the path of the archive of this checkout. It is built again only if its sources have changed. */
export async function currentImage(): Promise<string> {
  const listing = ['git', 'ls-files', '-z', '--cached', '--others', '--exclude-standard'];
  const files = (await run([...listing, 'Dockerfile', '.dockerignore', ...contextEntries()])).split('\0');
  const hash = createHash('sha256');
  for (const file of files.filter((path) => existsSync(path) && !unused.test(path)).toSorted())
    hash.update(`${file}\0`).update(readFileSync(file));
  return buildOnce(`sources-${hash.digest('hex').slice(0, 16)}`, '"$node" packaging/image/run.ts "$file"');
}

/** Returns the path of the archive of the release before this one, built from the files of its commit. */
export async function previousImage(): Promise<string> {
  const commit = revisionOf('');
  return buildOnce(
    `release-${commit}`,
    `checkout=$(mktemp -d)
     trap 'rm -r "$checkout"' EXIT
     git archive --output "$checkout/source.tar" ${commit}
     tar -xf "$checkout/source.tar" -C "$checkout"
     "$node" packaging/image/run.ts "$file" "$checkout"`,
  );
}

/** Runs the script unless the archive exists, one caller at a time. Archives that nobody has used for a day are removed. */
async function buildOnce(name: string, script: string): Promise<string> {
  const file = join(folder, `${name}.tar`);
  mkdirSync(folder, { recursive: true });
  const once = `node=$1 file=$2; if [ -e "$file" ]; then touch "$file"; else ${script}; fi`;
  const command = ['flock', `${file}.lock`, 'sh', '-ec', once, 'sh', process.execPath, file];
  await run(command, process.env as Record<string, string>);
  await run(['find', folder, '-name', 'sources-*.tar', '-mtime', '+0', '-delete']);
  return file;
}
