/**
 * Builds the single executable: Node.js with the bundle, its libraries and their add-ons as assets. `inside/` has the code
 * that loads them. The assets below `/s3d` have the layout of the npm package, so the program finds its files as it does there.
 */
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { build } from 'esbuild';
import { writeBundle } from '../bundle.ts';
import { stripElf } from '../strip_elf.ts';
import { canFetchIsal, fetchIsal } from './isal.ts';
import { dropLibatomic } from './libatomic.ts';
import { writeLibraries } from './libraries.ts';
import { addons, readPackageFile, type Architecture } from './machine_code.ts';

const root = join(import.meta.dirname, '../..');

/** The options that `bin/s3d` always gives to Node.js. It says why, and a test compares the two. */
const nodeOptions = [
  '--external-memory-accounted-in-global-limit',
  '--max-semi-space-size=8',
  '--heap-growing-percent=150',
  '--no-allocation-site-pretenuring',
  '--enable-source-maps',
  '--disable-warning=ExperimentalWarning',
];

interface BinaryOptions {
  readonly arch: Architecture;
  readonly file: string;
  /** A file for the notices of all that is in the executable, which must be passed on with it. */
  readonly licenses?: string | undefined;
  /** Whether it brings ISA-L. Otherwise it uses the system's, if there is one. Default: if micromamba can fetch it. */
  readonly withIsal?: boolean | undefined;
}

/** Writes the executable for Linux. It needs `node_modules`, and the registry for another processor than this machine's. */
export async function buildBinary({
  arch,
  file,
  licenses,
  withIsal = canFetchIsal(),
}: BinaryOptions): Promise<void> {
  mkdirSync(dirname(resolve(file)), { recursive: true });
  // Beside the result, so that a rename can replace an executable that is running.
  const work = mkdtempSync(`${resolve(file)}.build-`);
  try {
    const [assets, downloads] = [join(work, 'assets'), join(work, 'downloads')];
    const notices = await writeProgram(join(assets, 's3d'));
    const code = new Map(addons.map((addon) => [addon.name, readPackageFile(addon.file(arch), downloads)]));
    if (withIsal) {
      const { bytes, notice } = fetchIsal(arch, join(work, 'isal'));
      code.set('isal', bytes);
      notices.push(notice);
    }
    writeAddons(assets, code);
    await writeScript('loader.ts', join(assets, 's3d/loader.js'));
    await writeScript('main.ts', join(work, 'main.js'));
    const node = stripElf(readPackageFile([`node-linux-${arch}`, 'bin/node'], downloads));
    dropLibatomic(node, arch);
    writeFileSync(join(work, 'node'), node, { mode: 0o755 });
    inject(work, filesIn(assets));
    const ofNode = String(readPackageFile([`node-linux-${arch}`, 'LICENSE'], downloads));
    if (licenses !== undefined) writeFileSync(licenses, [...notices, ofNode].join('\n\n'));
    // Node.js has added a table with one section, which tools such as readelf take for damage.
    writeFileSync(join(work, 's3d'), stripElf(readFileSync(join(work, 's3d'))));
    renameSync(join(work, 's3d'), file);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

/** Writes the bundle and its libraries, and returns their notices. */
async function writeProgram(folder: string): Promise<string[]> {
  const program = join(folder, 'dist/program');
  const imported = await writeBundle(program);
  copyFileSync(join(root, 'package.json'), join(folder, 'package.json'));
  // Node.js would look for a map on the disk. The names in it become those of the sources below /s3d.
  for (const name of readdirSync(program).filter((each) => each.endsWith('.js'))) {
    const path = join(program, name);
    const map = JSON.parse(readFileSync(`${path}.map`, 'utf8')) as { sources: string[] };
    map.sources = map.sources.map((source) => `../../${relative(root, resolve(program, source))}`);
    const inline = `data:application/json;base64,${Buffer.from(JSON.stringify(map)).toString('base64')}`;
    writeFileSync(
      path,
      readFileSync(path, 'utf8').replace(`sourceMappingURL=${name}.map`, `sourceMappingURL=${inline}`),
    );
    rmSync(`${path}.map`);
  }
  const own = [
    join(root, 'LICENSE'),
    join(program, 'licenses.txt'),
    join(root, 'node_modules/preact/LICENSE'),
  ];
  return [
    ...own.map((path) => readFileSync(path, 'utf8')),
    await writeLibraries(join(folder, 'libraries'), imported),
  ];
}

function writeAddons(assets: string, code: ReadonlyMap<string, Buffer>): void {
  mkdirSync(join(assets, 'addons'));
  const digests = [...code].map(([name, whole]) => {
    const bytes = stripElf(whole);
    writeFileSync(join(assets, 'addons', name), bytes);
    return [name, hash('sha256', bytes)];
  });
  writeFileSync(join(assets, 'addons.json'), JSON.stringify(Object.fromEntries(digests)));
}

async function writeScript(entry: string, outfile: string): Promise<void> {
  await build({
    absWorkingDir: root,
    entryPoints: [join(import.meta.dirname, 'inside', entry)],
    outfile,
    bundle: true,
    format: 'iife',
    globalName: 'loader',
    platform: 'node',
    target: 'node26',
    logLevel: 'error',
  });
}

/** Returns the path of each file by the key of its asset. For files of the program, that is the path of their URL. */
function filesIn(assets: string): Record<string, string> {
  const entries = readdirSync(assets, { recursive: true, withFileTypes: true }).filter((entry) =>
    entry.isFile(),
  );
  const paths = entries.map(({ parentPath, name }) => join(parentPath, name)).toSorted();
  return Object.fromEntries(paths.map((path) => [relative(assets, path).replace(/^s3d\//, '/s3d/'), path]));
}

/** Makes `s3d` of `node` and `main.js` in the folder. */
function inject(folder: string, assets: Record<string, string>): void {
  const config = {
    main: 'main.js',
    executable: 'node',
    output: 's3d',
    assets,
    execArgv: nodeOptions,
    disableExperimentalSEAWarning: true,
  };
  writeFileSync(join(folder, 'sea.json'), JSON.stringify(config));
  // The format of the assets belongs to the version of Node.js, so this must be the one of the lockfile.
  const node = join(root, `node_modules/node-${process.platform}-${process.arch}/bin/node`);
  execFileSync(node, ['--build-sea', 'sea.json'], { cwd: folder, stdio: ['ignore', 'pipe', 'pipe'] });
}
