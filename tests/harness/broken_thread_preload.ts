/**
 * Node.js loads this before a real `s3d` (`--require`), in each of its threads. Threads beside the main one watch the
 * file `S3D_TEST_THREAD_FILE`. The first one that finds the word `crash` or `hang` in it removes the file and does that.
 */
import { readFileSync, rmSync } from 'node:fs';
import { isMainThread } from 'node:worker_threads';

const file = process.env['S3D_TEST_THREAD_FILE'] ?? '';
const read = (): string => {
  try {
    const word = readFileSync(file, 'utf8');
    // A file is empty between its creation and the write of its word.
    if (word !== '') rmSync(file);
    return word;
  } catch {
    return '';
  }
};
if (!isMainThread && file !== '') {
  setInterval(() => {
    const word = read();
    if (word === 'crash') throw new Error('this thread was told to crash');
    if (word === 'hang') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
  }, 20).unref();
}
