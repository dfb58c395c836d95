import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { basename, join, relative } from 'node:path';
import type { Lockfile } from '../licenses.ts';

const root = join(import.meta.dirname, '../..');
const platform = `${process.platform}-${process.arch}`;
const nodePackage = `node_modules/node-${platform}`;

/**
 * Copies an installation that needs neither npm nor another Node.js into an empty folder: the launcher, `dist/`, the
 * dependencies and Node.js, all for the platform of this machine. Nothing is downloaded, so the versions are those of
 * the lockfile. The container image and the Debian package both hold this tree.
 * @throws Error if `dist/` or Node.js is missing, or the folder isn't empty
 */
export function copyStandaloneTree(target: string): void {
  for (const [path, command] of [
    [`${nodePackage}/bin/node`, 'npm ci'],
    ['dist/program/s3d.js', 'make build'],
  ] as const) {
    if (!existsSync(join(root, path))) throw new Error(`there is no ${path}; run '${command}' first`);
  }
  mkdirSync(target, { recursive: true });
  if (readdirSync(target).length > 0) throw new Error(`${target} is not empty`);
  const own = ['bin/s3d', 'dist', 'package.json', 'LICENSE'];
  // The console's bundle contains Preact.
  const others = [`${nodePackage}/bin/node`, `${nodePackage}/LICENSE`, 'node_modules/preact/LICENSE'];
  for (const path of [...own, ...others, ...dependencies()]) {
    cpSync(join(root, path), join(target, path), {
      recursive: true,
      filter: (file) => isNeeded(file, relative(join(root, path), file)) && isOwn(path, file),
    });
  }
}

/** Returns the folders of the installed packages that s3d needs at run time, without Node.js. */
function dependencies(): string[] {
  const { packages } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')) as Lockfile;
  return Object.entries(packages)
    .filter(([path, { dev }]) => path !== '' && path !== nodePackage && dev !== true)
    .map(([path]) => path)
    .filter((path) => existsSync(join(root, path)));
}

/** Returns whether a file belongs to the package itself. The packages below it have their own entries in the lockfile. */
function isOwn(path: string, file: string): boolean {
  return path === 'dist' || file !== join(root, path, 'node_modules');
}

/** Returns false for documentation, types, sources and the machine code of other platforms. Licences and the bundle stay. */
function isNeeded(file: string, inPackage: string): boolean {
  const name = basename(file);
  if (/^(?:licen[cs]e|copying|notice)/i.test(name)) return true;
  if (file.startsWith(join(root, 'dist/program/'))) return true;
  if (name.startsWith('.') || /\.(?:[cm]?ts|map|md|html|cc|h)$/.test(name)) return false;
  if (/^(?:tests?|docs|examples?|benchmarks?)$/.test(inPackage)) return false;
  if (/^prebuilds\/[^/]+$/.test(inPackage)) return name === platform;
  if (!name.endsWith('.node')) return true;
  return inPackage.includes(platform) && !name.includes('musl');
}
