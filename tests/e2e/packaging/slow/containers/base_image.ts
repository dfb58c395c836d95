/**
 * A stand-in for the base image of the Dockerfile, so that `docker build` needs no network. It is Debian 12 with Node.js and
 * npm, and has all packages that the build installs.
 */
import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { installDebian } from '../../../programs.ts';
import { run, type Environment } from '../../namespaces.ts';

const make = `
  mkdir -p "$0"; cd "$0"
  [ ! -e "$1.tar" ] || exit 0
  rm -rf ./*
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Codename: bookworm' | head -n 1)
  unshare --mount debootstrap --variant=minbase --include=libatomic1 bookworm root "$mirror"
  rm -r root/var/cache/apt/archives/*.deb root/var/lib/apt/lists/*

  mkdir root/packages
  ( cd root/packages
    apt-get download -qq $(apt-cache depends --recurse --important bash busybox curl tini libstdc++6 | grep '^[a-z]')
    dpkg-scanpackages . > Packages )
  echo 'deb [trusted=yes] copy:/packages ./' > root/etc/apt/sources.list

  cp "$3" root/usr/local/bin/node
  cp -rL "$(dirname "$(readlink -f "$(command -v npm)")")/.." root/usr/local/lib/npm
  ln -s ../lib/npm/bin/npm-cli.js root/usr/local/bin/npm
  mkdir project
  ( cd "$2" && cp package.json package-lock.json .npmrc "$0/project" )
  ( cd project && npm ci --ignore-scripts --cache "$0/root/root/.npm" )
  printf '%s\\n' offline=true "registry=$(npm config get registry)" > root/root/.npmrc

  tar -C root -cf new .
  rm -r root project
  mv new "$1.tar"`;

/** Returns the path of an archive for `docker import`. It is kept until the project's packages change. */
export async function baseImageArchive(): Promise<string> {
  await installDebian(['debootstrap', 'dpkg-dev']);
  const folder = resolve('artifacts/clients/base-image');
  const key = createHash('sha256')
    .update(make)
    .update(await readFile('package-lock.json'))
    .digest('hex');
  await run(['sh', '-ec', make, folder, key, process.cwd(), process.execPath], process.env as Environment);
  return `${folder}/${key}.tar`;
}
