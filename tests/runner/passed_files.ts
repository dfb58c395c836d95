import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import type { Reporter, TestModule } from 'vitest/node';

/** Returns the fingerprint of a test file's inputs, or undefined if it has none and must always run. */
type FingerprintOf = (file: string) => Promise<string | undefined>;

/** Keeps a file with a line for each test file that has passed: its path, and the fingerprint of its inputs. */
export class PassedFiles implements Reporter {
  readonly #record: string;
  readonly #fingerprintOf: FingerprintOf;
  /** Fingerprints from before the run. A file that is edited during it may not have been tested. */
  readonly #before = new Map<string, string | undefined>();

  constructor(record: string, fingerprintOf: FingerprintOf) {
    this.#record = record;
    this.#fingerprintOf = (file) =>
      fingerprintOf(file).catch((error: unknown) => {
        process.stderr.write(`${file} runs, because its inputs are unknown: ${String(error)}\n`);
        return undefined;
      });
  }

  /** Returns the files that have passed with the inputs that they have now. Call it with all files, before the run. */
  async unchanged(files: readonly string[]): Promise<string[]> {
    const passed = this.#read();
    for (const file of files) this.#before.set(file, await this.#fingerprintOf(file));
    return files.filter((file) => passed.has(file) && passed.get(file) === this.#before.get(file));
  }

  async onTestModuleEnd(module: TestModule): Promise<void> {
    const file = module.relativeModuleId;
    const now = await this.#fingerprintOf(file);
    const isWhole = [...module.children.allTests()].every((test) => test.result().state === 'passed');
    const passed = this.#read();
    if (module.state() === 'passed' && isWhole && now !== undefined && now === this.#before.get(file))
      passed.set(file, now);
    else passed.delete(file);
    this.#write(passed);
  }

  /** An unhandled error belongs to no file, so none of the run counts as passed. */
  onTestRunEnd(modules: readonly TestModule[], unhandledErrors: readonly unknown[]): void {
    if (unhandledErrors.length === 0) return;
    const passed = this.#read();
    for (const module of modules) passed.delete(module.relativeModuleId);
    this.#write(passed);
  }

  #read(): Map<string, string> {
    const text = existsSync(this.#record) ? readFileSync(this.#record, 'utf8') : '';
    return new Map([...text.matchAll(/^(\S+) (\S+)$/gm)].map(([, file = '', hash = '']) => [file, hash]));
  }

  #write(passed: ReadonlyMap<string, string>): void {
    const lines = [...passed]
      .filter(([file]) => this.#before.has(file))
      .map(([file, hash]) => `${file} ${hash}\n`);
    mkdirSync(dirname(this.#record), { recursive: true });
    writeFileSync(this.#record, lines.toSorted().join(''));
  }
}
