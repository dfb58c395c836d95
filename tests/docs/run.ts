/**
 * `make docs-check` runs the commands and examples of README.md, docs/start.md and docs/reference/library.md as printed, in a fresh clone of
 * HEAD. It also checks links, names of pages and the table of contents. `markdown.ts` describes how to skip
 * a block.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { cloneWithDependencies, userEnvironment } from './clone.ts';
import { findBlocks, type Block } from './markdown.ts';
import { openPrivateNetwork } from './network.ts';
import { findAllBroken, readRepository } from './repository.ts';
import { CommandError, ShellSession, splitCommands } from './shell_session.ts';
import { prepareProject, typeChecks } from './typescript_program.ts';

const shellLanguages = ['', 'sh', 'bash', 'shell', 'console'];
const typescriptLanguages = ['ts', 'typescript'];
/** Name of the clone's folder. `run in` names folders next to it. */
const cloneName = 's3d';
const projectName = 'project';

const checkout = resolve(import.meta.dirname, '../..');
const work = mkdtempSync(join(tmpdir(), 's3d-docs-'));
const clone = join(work, cloneName);
/** Folder for `npm install -g`. */
const globals = join(work, 'global');
const environment = userEnvironment(join(checkout, 'artifacts/clients/venv/bin'));
const env = {
  ...environment,
  npm_config_prefix: globals,
  AWS_MAX_ATTEMPTS: '1',
  PATH: `${join(globals, 'bin')}:${environment['PATH'] ?? ''}`,
};
const failures: string[] = [];
let sessions = 0;
const print = (line: string): void => void process.stdout.write(`${line}\n`);

process.once('exit', () => rmSync(work, { recursive: true, force: true }));
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1));

const changed = execFileSync('git', ['status', '--porcelain'], { cwd: checkout, encoding: 'utf8' });
if (changed !== '') print('there are changes that are not committed: they are not checked');
cloneWithDependencies(checkout, clone);
failures.push(...findAllBroken(readRepository(clone)));
print('links, names of pages and the table of contents: checked');
const network = await openPrivateNetwork();
if (network === undefined) print('no private network here: the ports that README.md names must be free');
const shell = { env, ...(network === undefined ? {} : { prefix: network.prefix }) };
try {
  await checkBlocks();
} finally {
  await network?.close();
}
for (const failure of failures) print(`\n${failure}`);
print(failures.length === 0 ? 'the documentation does what it says' : `\n${failures.length} failed`);
process.exitCode = failures.length === 0 ? 0 : 1;

async function checkBlocks(): Promise<void> {
  await attempt('tests/docs/library_program.ts', checkDeclarations);
  for (const document of ['README.md', 'docs/start.md', 'docs/reference/library.md'])
    await checkDocument(document);
}

async function checkDocument(document: string): Promise<void> {
  let session: ShellSession | undefined;
  for (const block of findBlocks(readFileSync(join(clone, document), 'utf8'))) {
    const place = `${document}:${block.line}`;
    const isShell = shellLanguages.includes(block.language);
    if (!isShell && !typescriptLanguages.includes(block.language)) continue;
    if (!block.continues) {
      await attempt(place, async () => session?.end());
      session = undefined;
    }
    const all = block.notRun.find(({ command }) => command === undefined);
    if (all !== undefined) print(`${place}: not run: ${all.reason}`);
    else if (isShell) {
      const folder = join(work, block.folder ?? cloneName);
      mkdirSync(folder, { recursive: true });
      session ??= new ShellSession({ ...shell, folder, stateFile: join(work, `state-${sessions++}`) });
      const current = session;
      await attempt(place, () => runCommands(current, { place, block }));
    } else await attempt(place, () => runTypescript(place, block));
  }
  await attempt(document, async () => session?.end());
}

/** Runs `work`. Records a failure with its place, so that the next block can run. */
async function attempt(place: string, work: () => Promise<void>): Promise<void> {
  try {
    await work();
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    failures.push(`${place}: ${error.message}\n${error.output}`);
    print(`${place}: FAILED`);
  }
}

async function runCommands(
  session: ShellSession,
  { place, block }: { place: string; block: Block },
): Promise<void> {
  let { text } = block;
  for (const disk of block.disks ?? []) {
    mkdirSync(join(work, disk), { recursive: true });
    text = text.replaceAll(disk, join(work, disk));
  }
  for (const command of splitCommands(text)) {
    const exception = block.notRun.find(
      (mark) => mark.command !== undefined && command.startsWith(mark.command),
    );
    if (exception !== undefined) {
      print(`${place}: not run: ${exception.command ?? ''}: ${exception.reason}`);
      continue;
    }
    await session.run(command);
    print(`${place}: ${command.split('\n')[0] ?? ''}`);
  }
}

async function runTypescript(place: string, block: Block): Promise<void> {
  const folder = await project(block.folder);
  const name = `line-${block.line}.mts`;
  const commands = typeChecks({ folder, name, text: block.text, clone });
  await runIn(folder, [...commands, `'${process.execPath}' ${name}`]);
  print(`${place}: the program compiles and runs`);
}

/** Checks the package's declarations by compiling a program that uses every option. */
async function checkDeclarations(): Promise<void> {
  const text = readFileSync(join(clone, 'tests/docs/library_program.ts'), 'utf8');
  const folder = await project(undefined);
  const name = 'library_program.mts';
  await runIn(folder, typeChecks({ folder, name, text: text.replace("'../../index.ts'", "'s3d'"), clone }));
  print('declarations of the package: compiled by a program that uses every option');
}

async function project(name = projectName): Promise<string> {
  await runIn(clone, ['test -d dist || make build']);
  const folder = join(work, name);
  prepareProject(folder, clone);
  return folder;
}

async function runIn(folder: string, commands: readonly string[]): Promise<void> {
  const session = new ShellSession({ ...shell, folder, stateFile: join(folder, '.state') });
  try {
    for (const command of commands) await session.run(command);
  } finally {
    await session.end();
    rmSync(join(folder, '.state'), { force: true });
  }
}
