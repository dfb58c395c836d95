/**
 * Node.js loads this before a real `s3d` (`--import`). It tells how much CPU time the main thread has used, and how long
 * the event loop was blocked at most since the last question. It answers on a Unix socket in
 * `S3D_BENCH_SOCKETS`, whose name is the process ID.
 */
import { createServer } from 'node:net';
import { join } from 'node:path';
import { monitorEventLoopDelay } from 'node:perf_hooks';

const directory = process.env['S3D_BENCH_SOCKETS'];
const delays = monitorEventLoopDelay({ resolution: 1 });
delays.enable();

if (directory !== undefined) {
  const server = createServer((socket) => {
    const { user, system } = process.threadCpuUsage();
    socket.end(JSON.stringify({ cpuMs: (user + system) / 1000, blockedMs: delays.max / 1e6 }));
    delays.reset();
  });
  server.listen(join(directory, `${process.pid}.sock`));
  server.unref();
}
