import { execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { chmod, copyFile, mkdir, mkdtemp, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { Block } from '../docs/markdown.ts';
import { openPrivateNetwork, type PrivateNetwork } from '../docs/network.ts';
import { CommandError, ShellSession } from '../docs/shell_session.ts';
import { installPython, venv } from '../e2e/install_clients.ts';
import { installDebian } from '../e2e/programs.ts';
import { checkout, preparedBy, readSections, type Page } from './page.ts';
import { provide } from './programs.ts';
import type { Recipe } from './recipe.ts';
import { Terminal } from './terminal.ts';

export type Backend = 'filesystem' | 'distributed';

/**
 * Section of a page that is run once, in the folder of the store. All recipes of the page inherit its variables. On a
 * page without it, they inherit those of `s3d env`.
 */
export const firstSection = 'Before you begin';

/** The private network has no route. These keep programs from trying, and from waiting for an answer. */
const offline = {
  AWS_EC2_METADATA_DISABLED: 'true',
  CHECKPOINT_DISABLE: '1',
  DO_NOT_TRACK: '1',
  MINIO_UPDATE: 'off',
  MINIO_CALLHOME_ENABLE: 'off',
};

/** Store with TLS in a network namespace of its own, where the ports that the pages name are free. */
export class Runner {
  readonly #work: string;
  readonly #network: PrivateNetwork;
  readonly #env: NodeJS.ProcessEnv;
  readonly #store: ShellSession;
  /** State file that the first section of each page has left. */
  readonly #states = new Map<Page, Promise<string>>();

  private constructor(work: string, network: PrivateNetwork) {
    this.#work = work;
    this.#network = network;
    const path = [join(checkout, 'bin'), dirname(process.execPath), join(venv, 'bin'), process.env['PATH']];
    this.#env = {
      ...offline,
      PATH: path.join(':'),
      HOME: work,
      XDG_CACHE_HOME: join(work, 'cache'),
      LC_ALL: 'C.UTF-8',
      NO_COLOR: '1',
      // Retries would hide faults of the store.
      AWS_MAX_ATTEMPTS: '1',
      DRIVERS: join(import.meta.dirname, 'drivers'),
      STORE: join(work, 'store'),
    };
    this.#store = new ShellSession({
      folder: join(work, 'store'),
      stateFile: join(work, 'store.state'),
      prefix: network.prefix,
      env: this.#env,
    });
  }

  /** @throws Error if this user can't create a network namespace */
  static async start(backend: Backend): Promise<Runner> {
    await installPython();
    await installDebian(['curl', 'jq', 'iproute2']);
    const network = await openPrivateNetwork();
    if (network === undefined) throw new Error('recipes run in a network namespace, which needs root');
    const work = await mkdtemp(join(tmpdir(), 's3d-recipes-'));
    // An interrupted run doesn't reach `stop`. PostgreSQL ends by itself when its folder is gone.
    process.once('exit', () => rmSync(work, { recursive: true, force: true, maxRetries: 5 }));
    // Some recipes run as another user.
    await chmod(work, 0o711);
    await mkdir(join(work, 'store'));
    await symlink(join(checkout, 'node_modules'), join(work, 'node_modules'));
    const runner = new Runner(work, network);
    try {
      await runner.#store.run(`s3d init -backend ${backend} -config config/server.toml`);
      await runner.#store.run('s3d');
    } catch (error) {
      await runner.stop();
      throw error;
    }
    return runner;
  }

  async restart(): Promise<void> {
    await this.#store.end();
    await this.#store.run('s3d');
  }

  async stop(): Promise<void> {
    try {
      await this.#store.end();
    } finally {
      await this.#network.close();
      await rm(this.#work, { recursive: true, force: true });
    }
  }

  /**
   * Runs a recipe in an empty folder, which is also its home.
   * @returns the versions of its programs
   * @throws Error with the output of the command that failed
   */
  async run(recipe: Recipe): Promise<string> {
    const folder = join(this.#work, recipe.name);
    await mkdir(join(folder, 'bin'), { recursive: true });
    const path = await provide(recipe, join(folder, 'bin'));
    const terminal = new Terminal({
      folder,
      blocks: blocksOf(recipe.page, recipe.headings),
      prefix: [...this.#network.prefix, ...asUser(recipe.user)],
      env: this.#env,
    });
    try {
      await copyFile(await this.#firstState(preparedBy(recipe.page)), terminal.path('.state'));
      await copyFile(join(this.#work, 'store/data/certs/ca.pem'), terminal.path('ca.pem'));
      if (recipe.user !== undefined) execFileSync('chown', ['-R', recipe.user, folder]);
      await terminal.shell(
        `cd '${folder}'; HOME=$PWD TMPDIR=$PWD AWS_CA_BUNDLE=$PWD/ca.pem PATH='${path.join(':')}':$PATH`,
      );
      await recipe.run(terminal, this);
      const [left] = terminal.remaining;
      if (left !== undefined) throw new Error(`${recipe.page}:${left.line}: the block was not run`);
      return (await terminal.shell(recipe.version)).replaceAll('\n', ', ');
    } catch (error) {
      const output = error instanceof CommandError ? error.output : '';
      throw new Error([String(error), output, await terminal.serverLogs()].join('\n'), { cause: error });
    } finally {
      await terminal.close();
    }
  }

  #firstState(page: Page): Promise<string> {
    const state = this.#states.get(page) ?? this.#runFirstSection(page);
    this.#states.set(page, state);
    return state;
  }

  async #runFirstSection(page: Page): Promise<string> {
    const folder = await mkdtemp(join(this.#work, 'first-'));
    const blocks = readSections(page).get(firstSection) ?? [];
    const terminal = new Terminal({ folder, blocks, prefix: this.#network.prefix, env: this.#env });
    await terminal.shell('cd "$STORE"');
    if (blocks.length === 0) await terminal.shell('eval "$(s3d env)"');
    while (terminal.remaining.length > 0) await terminal.next();
    await terminal.shell('cd /');
    return terminal.path('.state');
  }
}

function asUser(user: string | undefined): string[] {
  return user === undefined ? [] : ['setpriv', `--reuid=${user}`, `--regid=${user}`, '--clear-groups'];
}

function blocksOf(page: Page, headings: readonly string[]): Block[] {
  const sections = readSections(page);
  return headings.flatMap((heading) => {
    const blocks = sections.get(heading);
    if (blocks === undefined) throw new Error(`${page} has no blocks under the heading '${heading}'`);
    return blocks;
  });
}
