/** The files of a release page, and how each is built. */
import { execFileSync } from 'node:child_process';
import { renameSync } from 'node:fs';
import { join } from 'node:path';
import { buildBinary } from '../binary/build.ts';
import { architectures } from '../binary/machine_code.ts';
import type { Step } from './folder.ts';

const root = join(import.meta.dirname, '../..');

/** Runs a program in the checkout, and returns the last line of its output. */
function run(program: string, ...args: readonly string[]): string {
  const output = execFileSync(program, args, {
    cwd: root,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  return output.trim().split('\n').at(-1) ?? '';
}

/** Returns a step that makes one file. `build` gets its path. */
function step(name: string, build: (file: string, folder: string) => unknown): Step {
  return { names: [name], build: (folder) => void build(join(folder, name), folder) };
}

/** Returns the steps, with those first that fail soonest. The Debian package and the images are for this machine's processor. */
export function releaseSteps(version: string): Step[] {
  const node = process.execPath;
  const debianArch = process.arch === 'x64' ? 'amd64' : process.arch;
  return [
    step(`s3d-${version}-sbom.cdx.json`, (file) => run(node, 'packaging/sbom.ts', file)),
    step(`s3d-${version}-chart.tgz`, (file, folder) => {
      run('helm', 'package', 'packaging/helm/s3d', '--destination', folder);
      // Helm gives it the name that the npm package has.
      renameSync(join(folder, `s3d-${version}.tgz`), file);
    }),
    ...architectures.map((arch): Step => {
      const [name, notices] = [`s3d-${version}-linux-${arch}`, `s3d-${version}-licenses.txt`];
      // The notices are the same for all processors.
      const hasNotices = arch === process.arch;
      return {
        names: hasNotices ? [name, notices] : [name],
        build: (folder) =>
          buildBinary({
            withIsal: true,
            arch,
            file: join(folder, name),
            licenses: hasNotices ? join(folder, notices) : undefined,
          }),
      };
    }),
    step(`s3d-${version}.tgz`, (_file, folder) =>
      run('npm', 'pack', '--loglevel=warn', '--pack-destination', folder),
    ),
    // dpkg names a pre-release with a tilde, which GitHub would replace, so that the checksums would name another file.
    step(`s3d_${version}_${debianArch}.deb`, (file, folder) => {
      renameSync(run(node, 'packaging/deb/run.ts', folder), file);
    }),
    step(`s3d-${version}-linux-${process.arch}.oci.tar`, (file) => run(node, 'packaging/image/run.ts', file)),
    step(`s3d-${version}-minio-linux-${process.arch}.oci.tar`, (file) =>
      run(node, 'packaging/image/run.ts', '--target=minio', file),
    ),
  ];
}
