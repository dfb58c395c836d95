/** Finds ISA-L for the executable. No npm package has it, so micromamba fetches conda-forge's build. */
import { execFileSync, spawnSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Architecture } from './machine_code.ts';

export const isalVersion = '2.32.1';
const builds = {
  x64: {
    platform: 'linux-64',
    build: 'hb03c661_0',
    sha256: '768679e3a6d8ebd405060867854fe30afb4987bbd4b46bdccb38ac0edf2b991e',
  },
  arm64: {
    platform: 'linux-aarch64',
    build: 'he30d5cf_0',
    sha256: '5f26504c9da2587a2d4d26f643aa1027ae2a977b66fd2896a9c3a6cd4dabb70e',
  },
} as const;

export function canFetchIsal(): boolean {
  return spawnSync('micromamba', ['--version']).status === 0;
}

/** Returns the library's path, bytes and notice. It is installed into a new folder. */
export function fetchIsal(
  arch: Architecture,
  folder: string,
): { path: string; bytes: Buffer; notice: string } {
  if (!canFetchIsal()) throw new Error('put micromamba on the PATH, which fetches ISA-L');
  const { platform, build, sha256 } = builds[arch];
  const wanted = ['--platform', platform, '--no-deps', '-c', 'conda-forge', `isa-l=${isalVersion}=${build}`];
  execFileSync('micromamba', ['create', '-qy', '-p', folder, ...wanted], { stdio: 'pipe' });
  const path = join(folder, 'lib/libisal.so.2');
  const bytes = readFileSync(path);
  if (hash('sha256', bytes) !== sha256)
    throw new Error("the download of ISA-L doesn't have the expected checksum");
  const record = readFileSync(join(folder, `conda-meta/isa-l-${isalVersion}-${build}.json`), 'utf8');
  const licenses = join(
    (JSON.parse(record) as { extracted_package_dir: string }).extracted_package_dir,
    'info/licenses',
  );
  const texts = readdirSync(licenses).map((name) => readFileSync(join(licenses, name), 'utf8'));
  return { path, bytes, notice: [`isa-l (BSD-3-Clause), version ${isalVersion}`, ...texts].join('\n\n') };
}
