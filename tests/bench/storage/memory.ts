import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { loadConfig } from '../../../server/config/load.ts';
import { parseFlags } from '../../../server/config/flags.ts';
import { openIdentity } from '../../../server/certificates/cluster_identity.ts';
import { dialPeer } from '../../../transport/peer.ts';
import { ShardClient } from '../../../shards/shard_client.ts';
import { s3dOutput } from '../../harness/run_s3d.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { writeTestConfig, type TestConfig } from '../../harness/test_config.ts';
import { peakMemoryMiB } from '../process_memory.ts';
import type { Measured } from './target.ts';

const mib = 1024 * 1024;
const uploads = 64;
const shardBytes = 24 * mib;

/**
 * Measures the peak resident memory of a shard node's process that receives 64 uploads at once from another process.
 */
export async function measureMemory(): Promise<Measured[]> {
  // With two nodes in the config, the database runs in its own process. The second node is never started.
  const files = await writeTestConfig({ nodes: 2, databases: 1, rs: { data: 1, parity: 0 } });
  await s3dOutput(['certs', '-config', files.file]);
  const database = await start(files, 'db-1', ['-db', '-config', files.file, '-db-node', '1']);
  try {
    const args = [
      '-backend',
      'distributed',
      '-config',
      files.file,
      '-node',
      '0',
      '-port',
      String(files.port),
    ];
    const node = await start(files, 'node-0', args);
    try {
      const idleMiB = await peakMemoryMiB(node.pid);
      await upload(files);
      const value = ((await peakMemoryMiB(node.pid)) * mib) / 1e6;
      const detail = `${((idleMiB * mib) / 1e6).toFixed(0)} MB when it has just started`;
      return [
        {
          name: `shard node's memory with ${uploads} uploads`,
          value,
          unit: 'MB',
          target: 150,
          most: true,
          detail,
        },
      ];
    } finally {
      await node.kill('SIGTERM');
    }
  } finally {
    await database.kill('SIGTERM');
    await files.remove();
  }
}

async function start(files: TestConfig, name: string, args: readonly string[]): Promise<ServerProcess> {
  return ServerProcess.start({ name, args, logFile: join(files.directory, `${name}.log`) });
}

async function upload(files: TestConfig): Promise<void> {
  const config = await loadConfig(files.file);
  const identity = await openIdentity(parseFlags([], {}), config, { make: false });
  const [node] = config.nodes;
  if (node === undefined) throw new Error('the config has no node');
  const peer = dialPeer({
    driver: 'http3',
    host: node.host,
    port: node.port,
    peer: `node-${node.id}`,
    self: 'gateway',
    clusterId: identity.clusterId,
    secret: identity.secret,
    tls: { ca: readFileSync(join(config.base_path, 'certs', 'ca.pem')) },
  });
  const piece = randomBytes(256 * 1024);
  async function* body(): AsyncGenerator<Uint8Array> {
    for (let left = shardBytes; left > 0; left -= piece.length) yield piece;
  }
  try {
    await peer.connected(5000);
    const client = new ShardClient(peer, { deadlineMs: 60_000 });
    await Promise.all(
      Array.from({ length: uploads }, (_, name) =>
        client.put(
          { contentId: Buffer.alloc(32, name), index: 0 },
          { epoch: 1n, blockSizeBytes: 256 * 1024 },
          body(),
        ),
      ),
    );
  } finally {
    await peer.close();
  }
}
