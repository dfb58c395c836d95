/** `make deb` builds the Debian package from the single executable with dpkg-buildpackage. The argument is the folder for the result. */
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { hostname, tmpdir, userInfo } from 'node:os';
import { join, resolve } from 'node:path';
import { buildBinary } from '../binary/build.ts';

const root = join(import.meta.dirname, '../..');

/** Returns whoever builds the package, because the project publishes none. */
function maintainer(): string {
  const fromGit = (key: string): string | undefined => {
    const { status, stdout } = spawnSync('git', ['config', key], { cwd: root, encoding: 'utf8' });
    return status === 0 ? stdout.trim() : undefined;
  };
  const { username } = userInfo();
  const name = process.env['DEBFULLNAME'] ?? fromGit('user.name') ?? username;
  const email = process.env['DEBEMAIL'] ?? fromGit('user.email') ?? `${username}@${hostname()}`;
  return `${name} <${email}>`;
}

/** Writes the source package: `debian/`, and the files that it installs. */
async function writeSource(source: string): Promise<void> {
  const arch = process.arch === 'arm64' ? 'arm64' : 'x64';
  await buildBinary({ arch, file: join(source, 'program/s3d'), licenses: join(source, 'licenses.txt') });
  cpSync(join(import.meta.dirname, 'debian'), join(source, 'debian'), { recursive: true });
  for (const path of ['packaging/systemd', 'docs', 'cluster.toml', 'CHANGELOG.md'])
    cpSync(join(root, path), join(source, path), { recursive: true });
  const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { version: string };
  const seconds = process.env['SOURCE_DATE_EPOCH'];
  const date = seconds === undefined ? new Date() : new Date(Number(seconds) * 1000);
  const values = {
    // For dpkg, only a tilde sorts a pre-release before its release.
    VERSION: manifest.version.replaceAll('-', '~'),
    MAINTAINER: maintainer(),
    DATE: date.toUTCString().replace('GMT', '+0000'),
  };
  for (const file of ['debian/control', 'debian/changelog'].map((path) => join(source, path))) {
    const text = readFileSync(file, 'utf8');
    writeFileSync(
      file,
      text.replaceAll(/@(VERSION|MAINTAINER|DATE)@/g, (_whole, name: keyof typeof values) => values[name]),
    );
  }
}

const output = resolve(process.argv[2] ?? 'artifacts');
const work = mkdtempSync(join(tmpdir(), 's3d-deb-'));
try {
  const source = join(work, 'source');
  await writeSource(source);
  execFileSync('dpkg-buildpackage', ['--build=binary', '--no-sign'], {
    cwd: source,
    stdio: ['ignore', process.stderr, process.stderr],
  });
  for (const name of globSync('*.deb', { cwd: work })) {
    cpSync(join(work, name), join(output, name));
    process.stdout.write(`${join(output, name)}\n`);
  }
} finally {
  rmSync(work, { recursive: true, force: true });
}
