import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { isInstalled } from './installed.ts';
import type { Measured } from './measured.ts';

const source = fileURLToPath(new URL('load_generator', import.meta.url));
const run = promisify(execFile);

export type Operation = 'put' | 'get' | 'stale';
export type S3Operation = 'create' | 'put' | 'get' | 'head' | 'list';

/**
 * Generates load from a separate Go program. It is the same for every server and uses little CPU compared with the
 * servers.
 */
export class LoadGenerator {
  readonly #program: string;

  private constructor(program: string) {
    this.#program = program;
  }

  /** Returns whether `go` is installed, which builds the program. */
  static available(): Promise<boolean> {
    return isInstalled('go', ['version']);
  }

  /**
   * Builds the program.
   * @param directory receives the program
   */
  static async build(directory: string): Promise<LoadGenerator> {
    const program = join(directory, 'load_generator');
    await run('go', ['build', '-o', program, '.'], { cwd: source });
    return new LoadGenerator(program);
  }

  /** Removes the files below a directory from the page cache. */
  async evict(directory: string): Promise<void> {
    await run(this.#program, ['-evict', directory]);
  }

  /**
   * Measures one kind of operation.
   * @param server `ca` is the path of a PEM file, `options` are further flags of the program. `url` may be several URLs
   *   with commas between them if the target is `s3`
   * @throws if a call fails or has a wrong answer
   */
  async measure(
    server: {
      readonly target: 'etcd' | 'rest' | 's3';
      readonly url: string;
      readonly ca: string;
      readonly options?: Readonly<Record<string, string>>;
    },
    operation: Operation | S3Operation,
    load: { readonly clients: number; readonly seconds: number },
  ): Promise<Measured> {
    const { target, url, ca, options = {} } = server;
    const { stdout } = await run(this.#program, [
      ...['-target', target, '-endpoint', url, '-ca', ca, '-operation', operation],
      ...['-clients', String(load.clients), '-seconds', String(load.seconds)],
      ...Object.entries(options).flatMap(([name, value]) => [`-${name}`, value]),
    ]);
    return JSON.parse(stdout) as Measured;
  }
}
