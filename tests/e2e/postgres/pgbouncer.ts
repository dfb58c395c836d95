import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import pg from 'pg';
import { expect, onTestFinished } from 'vitest';
import { freePortBlock } from '../../../base/testing/free_ports.ts';
import { asOwner, postgresPassword, type PostgresServer } from '../../harness/postgres_server.ts';
import { installDebian } from '../programs.ts';
import { patience } from './support.ts';

/**
 * Runs Debian's PgBouncer in front of a server until the test ends. Returns the URL of the database through it.
 * @param settings lines for pgbouncer.ini
 */
export async function throughPgBouncer(
  server: PostgresServer,
  url: string,
  settings: readonly string[],
): Promise<string> {
  await installDebian(['pgbouncer']);
  const port = await freePortBlock();
  const [users, config] = [join(server.directory, 'users.txt'), join(server.directory, `${port}.ini`)];
  const lines = [
    `[databases]\n* = host=${server.host} port=${server.port}`,
    `[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = ${port}\nunix_socket_dir =`,
    `auth_type = plain\nauth_file = ${users}`,
    ...settings,
  ];
  await writeFile(users, `"s3d" "${postgresPassword}"\n`);
  await writeFile(config, `${lines.join('\n')}\n`);
  await Promise.all([users, config].map((file) => server.own(file)));
  const [program, ...args] = [...asOwner, '/usr/sbin/pgbouncer', config];
  const child = spawn(program, args, { stdio: 'ignore' });
  const exit = once(child, 'exit');
  onTestFinished(async () => {
    child.kill('SIGKILL');
    await exit;
  });
  const pooled = url.replace(`:${server.port}`, `:${port}`);
  const connect = async () => {
    const client = new pg.Client(pooled);
    await client.connect();
    await client.end();
  };
  await expect.poll(() => connect().catch(String), patience).toBeUndefined();
  return pooled;
}
