/** Runs before every test file, so that tests use the same kind of memory as the program. */
import { bufferPool } from '../../base/bytes/buffer_pool.ts';

bufferPool.useSharedMemory();
