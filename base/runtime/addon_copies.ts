/** Loads native add-ons from copies that no other user can change. The system's loader accepts only files. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { native } from './native.ts';

interface Copy {
  readonly name: string;
  readonly bytes: Uint8Array;
  /** A file in memory that has the bytes. It must stay open, because the loader knows a library by its path. */
  readonly descriptor: number | undefined;
}

/** Returns a copy in memory, which needs no writable folder. It has no descriptor where the system can't make one. */
export function copyInMemory(name: string, bytes: Uint8Array): Copy {
  return { name, bytes, descriptor: native?.sealedFile(`s3d-${name}`, bytes) };
}

/** Calls `load` with the path of the copy. If that fails, it tries a private temporary folder, and throws its error. */
export function loadCopy({ name, bytes, descriptor }: Copy, load: (path: string) => void): void {
  try {
    if (descriptor !== undefined) {
      load(`/proc/self/fd/${descriptor}`);
      return;
    }
  } catch {
    // A chroot may lack /proc, and a security module may forbid code from memory. Any other cause shows again below.
  }
  const folder = mkdtempSync(join(tmpdir(), 's3d-addon-'));
  try {
    const path = join(folder, `${name}.node`);
    writeFileSync(path, bytes, { flag: 'wx', mode: 0o500 });
    load(path);
  } finally {
    rmSync(folder, { recursive: true });
  }
}
