import { createHash } from 'node:crypto';
import { globSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';

/** Files on which the result of a check depends. Both lists may have patterns. */
export interface Inputs {
  /** Modules, each with all that it imports. */
  readonly programs: readonly string[];
  /** Files that are read in other ways. */
  readonly files: readonly string[];
}

/**
 * Returns a hash of the names and contents of the inputs.
 * @throws Error if a pattern matches no file or an import leads nowhere, because the hash would then miss changes
 */
export async function fingerprint({ programs, files }: Inputs, root: string): Promise<string> {
  const matches = (pattern: string): string[] => {
    const found = globSync(pattern, { cwd: root }).filter((file) => statSync(join(root, file)).isFile());
    if (found.length === 0) throw new Error(`no file matches ${pattern}`);
    return found;
  };
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: programs.flatMap(matches),
    outdir: 'unused',
    bundle: true,
    splitting: true,
    packages: 'external',
    format: 'esm',
    platform: 'node',
    metafile: true,
    write: false,
    logLevel: 'silent',
  });
  const hash = createHash('sha256');
  for (const file of [...new Set([...Object.keys(metafile.inputs), ...files.flatMap(matches)])].toSorted()) {
    const content = readFileSync(join(root, file));
    hash.update(`${file}\0${content.length}\0`).update(content);
  }
  return hash.digest('hex');
}
