import { existsSync } from 'node:fs';
import { open, readFile, rename, rm, rmdir } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import type { Writable } from 'node:stream';
import { z } from 'zod';
import { makeDirectory } from '../../base/files/durable_directories.ts';
import { replaceFile, syncDirectory } from '../../base/files/durable_files.ts';
import { NodeFileSystem } from '../../base/files/node_file_system.ts';
import { ownText } from '../../base/files/text_file.ts';
import { OutputRefusedError } from './errors.ts';

const count = z.int().min(0);
const checkpointSchema = z.object({
  /** Bucket and store that are exported. */
  source: z.string(),
  versioned: z.boolean(),
  /** Last key whose versions are all in the archive. */
  afterKey: z.string(),
  writer: z.object({ sizeBytes: count, records: count, chain: z.string(), files: z.array(z.string()) }),
  counts: z.object({ versions: count, problems: count, bytes: count }),
});

export type Checkpoint = Omit<z.infer<typeof checkpointSchema>, 'source'>;

/** Where an export writes its archive. */
export interface ExportOutput {
  /** Checkpoint of an interrupted export, at which the output continues. */
  readonly resumed?: Checkpoint | undefined;
  readonly write: (bytes: Uint8Array) => Promise<void>;
  /** Makes everything written so far durable. Absent if the output can't be resumed. */
  readonly save?: (checkpoint: Checkpoint) => Promise<void>;
}

export function streamOutput(stream: Writable): ExportOutput {
  // The callback of the write gets the same error.
  stream.on('error', () => undefined);
  return {
    write: (bytes) =>
      new Promise((done, fail) => stream.write(bytes, (error) => (error ? fail(error) : done()))),
  };
}

/**
 * Runs an export in the directory `PATH.partial`, from its checkpoint if it has one. The archive gets its name only when
 * it is complete and durable.
 * @throws OutputRefusedError if the file exists, or if the checkpoint can't be used
 */
export async function withFileOutput(
  { path, source }: { readonly path: string; readonly source: string },
  run: (output: ExportOutput) => Promise<void>,
): Promise<void> {
  refuseExisting(path);
  const directory = resolve(`${path}.partial`);
  const archive = join(directory, 'archive.tar');
  const saved = join(directory, 'checkpoint.json');
  const temporary = `${saved}.new`;
  await makeDirectory(directory);
  const lock = await new NodeFileSystem().lock(directory);
  try {
    await using file = await open(archive, 'a', 0o600);
    const resumed = await readCheckpoint(saved, { source, sizeBytes: (await file.stat()).size });
    await file.truncate(resumed?.writer.sizeBytes ?? 0);
    await run({
      resumed,
      write: (bytes) => file.appendFile(bytes),
      save: async (checkpoint) => {
        await file.sync();
        await replaceFile(saved, { temporary, content: JSON.stringify({ source, ...checkpoint }) });
      },
    });
    await file.sync();
    refuseExisting(path);
    await rename(archive, path);
    await syncDirectory(dirname(directory));
  } finally {
    await lock.release();
  }
  for (const own of [saved, temporary, join(directory, 'lock')])
    await rm(own, { recursive: true, force: true });
  await rmdir(directory);
}

function refuseExisting(path: string): void {
  if (existsSync(path)) throw new OutputRefusedError(`${path} exists, and is not replaced`);
}

async function readCheckpoint(
  path: string,
  found: { readonly source: string; readonly sizeBytes: number },
): Promise<Checkpoint | undefined> {
  if (!existsSync(path)) return undefined;
  const refusal = (why: string): Error =>
    new OutputRefusedError(`${dirname(path)} ${why}; remove it to start again`);
  const text = ownText(await readFile(path));
  let checkpoint: z.infer<typeof checkpointSchema>;
  try {
    checkpoint = checkpointSchema.parse(JSON.parse(text));
  } catch {
    throw refusal('has a damaged checkpoint');
  }
  if (checkpoint.source !== found.source) throw refusal(`belongs to an export of ${checkpoint.source}`);
  if (checkpoint.writer.sizeBytes > found.sizeBytes) throw refusal('has lost a part of its archive');
  return checkpoint;
}
