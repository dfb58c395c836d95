/** Finds Node.js and the native add-ons for a processor, in the versions of the lockfile. */
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const root = join(import.meta.dirname, '../..');

export const architectures = ['x64', 'arm64'] as const;
export type Architecture = (typeof architectures)[number];

/** A package, and the path of a file in it. */
type PackageFile = readonly [name: string, path: string];

interface Addon {
  readonly name: string;
  /** The library's module that loads the add-on. */
  readonly loader: string;
  readonly file: (arch: Architecture) => PackageFile;
}

export const addons: readonly Addon[] = [
  {
    name: 'level',
    loader: 'classic-level/binding.js',
    file: (arch) => [
      'classic-level',
      `prebuilds/linux-${arch}/classic-level${arch === 'x64' ? '' : '.armv8'}.node`,
    ],
  },
  {
    name: 'http3',
    loader: '@currentspace/http3/index.js',
    file: (arch) => ['@currentspace/http3', `http3.linux-${arch}-gnu.node`],
  },
  {
    name: 'webtransport',
    loader: 'rwebtransport/dist/index.mjs',
    file: (arch) => ['rwebtransport', `prebuilds/linux-${arch}/rwebtransport.node`],
  },
  {
    name: 'crc32',
    loader: '@node-rs/crc32/index.js',
    file: (arch) => [`@node-rs/crc32-linux-${arch}-gnu`, `crc32.linux-${arch}-gnu.node`],
  },
  {
    name: 'lz4',
    loader: 'lz4-napi/index.js',
    file: (arch) => [`@antoniomuso/lz4-napi-linux-${arch}-gnu`, `lz4-napi.linux-${arch}-gnu.node`],
  },
  {
    name: 'snappy',
    loader: 'snappy/index.js',
    file: (arch) => [`@napi-rs/snappy-linux-${arch}-gnu`, `snappy.linux-${arch}-gnu.node`],
  },
];

/**
 * Reads a file of a package. npm installs only the packages for this machine, so others are downloaded.
 * @param downloads a folder for them
 */
export function readPackageFile([name, path]: PackageFile, downloads: string): Buffer {
  const installed = join(root, 'node_modules', name);
  return readFileSync(join(existsSync(installed) ? installed : download(name, downloads), path));
}

function download(name: string, downloads: string): string {
  const folder = join(downloads, name);
  if (existsSync(folder)) return join(folder, 'package');
  const { packages } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')) as {
    packages: Record<string, { version: string; integrity: string } | undefined>;
  };
  const locked = packages[`node_modules/${name}`];
  if (locked === undefined) throw new Error(`package-lock.json has no ${name}`);
  mkdirSync(folder, { recursive: true });
  const args = [
    'pack',
    '--loglevel=error',
    '--prefer-offline',
    '--pack-destination',
    folder,
    `${name}@${locked.version}`,
  ];
  const tarball = join(folder, execFileSync('npm', args, { cwd: root, encoding: 'utf8' }).trim());
  if (`sha512-${hash('sha512', readFileSync(tarball), 'base64')}` !== locked.integrity)
    throw new Error(`the download of ${name} doesn't have the checksum that package-lock.json names`);
  execFileSync('tar', ['-xzf', tarball, '-C', folder]);
  return join(folder, 'package');
}
