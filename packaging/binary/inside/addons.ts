/** Loads the native add-ons that are inside the executable. */
import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { getAsset, getRawAsset } from 'node:sea';
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads';
import { copyInMemory, loadCopy } from '../../../base/runtime/addon_copies.ts';
import { messageOf } from '../../../base/text/error_causes.ts';

/** The SHA-256 of each add-on, as the build found it. */
const digests = JSON.parse(getAsset('addons.json', 'utf8')) as Readonly<Record<string, string>>;
const names = Object.keys(digests);

/**
 * The descriptor of each add-on's copy, or one of the states below. Threads share the copies, as they would share files:
 * only one LevelDB can notice that a process opens a database twice.
 */
const key = 's3d.addons';
const descriptors =
  (getEnvironmentData(key) as Int32Array | undefined) ??
  new Int32Array(new SharedArrayBuffer(names.length * Int32Array.BYTES_PER_ELEMENT));
setEnvironmentData(key, descriptors);
const [unused, copying, impossible] = [0, -1, -2];
const copyMs = 30_000;

/** Returns the exports of an add-on. */
export function loadAddon(name: string): unknown {
  const module = { exports: {} };
  openAddon(name, (path) => process.dlopen(module, path));
  return module.exports;
}

/** Calls `open` with the path of an add-on or another shared library. Returns false if the executable lacks it. */
export function openAddon(name: string, open: (path: string) => void): boolean {
  if (!names.includes(name)) return false;
  const bytes = new Uint8Array(getRawAsset(`addons/${name}`));
  const at = names.indexOf(name);
  if (Atomics.compareExchange(descriptors, at, unused, copying) === unused) {
    Atomics.store(descriptors, at, copyInMemory(name, bytes).descriptor ?? impossible);
    Atomics.notify(descriptors, at);
  }
  Atomics.wait(descriptors, at, copying, copyMs);
  const descriptor = Atomics.load(descriptors, at);
  try {
    loadCopy({ name, bytes, descriptor: descriptor > 0 ? descriptor : undefined }, (path) => {
      if (hash('sha256', readFileSync(path)) !== digests[name])
        throw new Error(`its checksum is wrong, so ${process.execPath} is damaged; install s3d again`);
      open(path);
    });
  } catch (cause) {
    throw new Error(`can't load the add-on ${name}: ${messageOf(cause)}`, { cause });
  }
  return true;
}
