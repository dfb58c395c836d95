/** Runs the steps of the Dockerfile without a container runtime. A copy of this machine stands in for the Debian base image. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join, posix, resolve } from 'node:path';
import {
  contextEntries,
  parseStages,
  settingsOf,
  unsupported,
  type Settings,
  type Stage,
} from './dockerfile.ts';
import { mountMachineCopy, openNamespaces, type Namespaces } from './namespaces.ts';

interface Options {
  readonly checkout: string;
  /** Name of the stage to build. Default: the last one. */
  readonly target?: string | undefined;
  /** Commands of `RUN` steps that are skipped, each with the folder of the checkout that already holds its result. */
  readonly reused: Readonly<Record<string, string>>;
}

interface Builder extends Options {
  readonly namespaces: Namespaces;
  readonly root: string;
  cwd: string;
}

/** Returns a line for each reason why this machine can't stand in for the base image. */
export function machineProblems(): string[] {
  const system = existsSync('/etc/os-release') ? readFileSync('/etc/os-release', 'utf8') : '';
  return [
    ...(/^VERSION_CODENAME=bookworm$/m.test(system)
      ? []
      : ["the image takes its libraries from Debian 12; build it there, or with 'docker build'"]),
    ...(spawnSync('unshare', ['--mount', 'true']).status === 0
      ? []
      : [
          "the build of the image needs 'unshare --mount'; run it as root, and in a container with --privileged",
        ]),
  ];
}

/** Builds a stage below `folder`, and returns the path of its files and its settings. */
export async function runStages(
  folder: string,
  options: Options,
): Promise<{ readonly root: string; readonly settings: Settings }> {
  const all = parseStages(readFileSync(join(options.checkout, 'Dockerfile'), 'utf8'));
  const last = options.target === undefined ? all.at(-1) : all.find(({ name }) => name === options.target);
  if (last === undefined) throw new Error(`the Dockerfile has no stage '${options.target}'`);
  const isSource = ({ name }: Stage): boolean =>
    last.steps.some(({ rest }) => rest.startsWith(`--from=${name} `));
  const stages = all.slice(0, all.findLastIndex(isSource) + 1);
  const isChain = stages.every(({ base }, at) => at === 0 || base === stages[at - 1]?.name);
  if (last.base !== 'scratch' || !isChain || !/^node:\d+-bookworm$/.test(stages[0]?.base ?? ''))
    throw new Error('packaging/image supports only a chain of stages on Debian 12, and targets from scratch');
  const settings = settingsOf(last);
  mkdirSync(join(folder, 'builder'));
  const namespaces = await openNamespaces({ network: false });
  try {
    const builder = {
      ...options,
      namespaces,
      root: await mountMachineCopy(namespaces, join(folder, 'builder')),
      cwd: '/',
    };
    for (const stage of stages) await runStage(builder, stage);
    const root = join(folder, 'image');
    await copyFiles(builder, { stage: last, root });
    return { root, settings };
  } finally {
    await namespaces.close();
  }
}

async function runStage(builder: Builder, stage: Stage): Promise<void> {
  const { namespaces, root, checkout } = builder;
  const context = contextEntries(checkout);
  for (const { keyword, rest } of stage.steps) {
    const reused = builder.reused[rest];
    if (keyword === 'WORKDIR') {
      builder.cwd = rest;
      await namespaces.shell('mkdir "$1"', root + rest);
    } else if (keyword === 'COPY') {
      const words = rest.split(' ');
      const target = root + posix.resolve(builder.cwd, words.pop() ?? '');
      const sources = words.flatMap((word) => (word === '.' ? context : [word]));
      const ignored = sources.filter((source) => !context.includes(source));
      if (ignored.length > 0) throw new Error(`.dockerignore excludes ${ignored.join(', ')}`);
      await namespaces.shell(
        'cp -a --no-preserve=ownership "$@"',
        ...sources.map((source) => resolve(checkout, source)),
        target,
      );
    } else if (keyword === 'RUN' && reused !== undefined) {
      const target = join(root, builder.cwd, reused);
      await namespaces.shell('mount --mkdir --bind -o ro "$1" "$2"', resolve(checkout, reused), target);
    } else if (keyword === 'RUN') await runStep(builder, rest);
    else throw unsupported(`${keyword} ${rest}`);
  }
}

async function runStep({ namespaces, root, cwd }: Builder, command: string): Promise<void> {
  // The variables of this process may name a proxy or a registry. Its own Node.js must not be found.
  const path = (process.env['PATH'] ?? '').split(':').filter((folder) => !folder.includes('node_modules'));
  const env = { ...process.env, PATH: path.join(':'), TMPDIR: '/tmp' };
  const inRoot = ['unshare', `--root=${root}`, `--wd=${cwd}`];
  const [file, ...args] = [...namespaces.prefix, ...inRoot, 'sh', '-c', `umask 022; ${command}`];
  const [code] = (await once(spawn(file, args, { env, stdio: ['ignore', 2, 2] }), 'exit')) as [number | null];
  if (code !== 0) throw new Error(`'RUN ${command}' exited with ${code}`);
}

async function copyFiles(
  builder: Builder,
  { stage, root }: { readonly stage: Stage; readonly root: string },
): Promise<void> {
  for (const { rest } of stage.steps.filter(({ keyword }) => keyword === 'COPY')) {
    const copy = /^--from=\w+(?: --chown=(\S+))? (\S+) (\S+)$/.exec(rest);
    if (copy === null) throw unsupported(`COPY ${rest}`);
    const [, owner = '', from = '', to = ''] = copy;
    const script = 'mkdir -p "$2"; cp -a "$1/." "$2"; [ -z "$3" ] || chown -hR "$3" "$2"';
    await builder.namespaces.shell(script, builder.root + from, root + to, owner);
  }
}
