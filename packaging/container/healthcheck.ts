/**
 * Health check of the container. It asks whether s3d can serve reads, and prints the answer.
 * `S3D_HEALTH_URL` names another address, such as `/health` of a database.
 */
import { spawnSync } from 'node:child_process';
import { get as getPlain } from 'node:http';
import { get as getSecure } from 'node:https';

const signal = AbortSignal.timeout(8000);
const adminPort = Number(process.env['S3D_PORT'] ?? 8443) + 1000;
const named = process.env['S3D_HEALTH_URL'];
ask(named ?? `https://127.0.0.1:${adminPort}/health/ready`, named === undefined ? urlOfServer : undefined);

/** @param otherUrl returns the address to try if nothing listens at the first */
function ask(url: string, otherUrl?: () => string | undefined): void {
  const get = url.startsWith('https:') ? getSecure : getPlain;
  // The request has no credentials and goes to the own container, whose certificate may have any name and issuer.
  get(url, { rejectUnauthorized: false, agent: false, signal }, (response) => {
    process.exitCode = response.statusCode === 200 ? 0 : 1;
    response.pipe(process.stdout);
  }).on('error', (error) => {
    const next = signal.aborted ? undefined : otherUrl?.();
    process.exitCode = 1;
    if (next === undefined) process.stdout.write(`${url}: ${error.message}\n`);
    else ask(next);
  });
}

/** `s3d server` has its ports from its command line, which the health check doesn't get. */
function urlOfServer(): string | undefined {
  const { status, stdout } = spawnSync('s3d', ['env', '-json'], { encoding: 'utf8', timeout: 6000 });
  if (status !== 0) return undefined;
  return `${(JSON.parse(stdout) as { AWS_ENDPOINT_URL: string }).AWS_ENDPOINT_URL}/minio/health/ready`;
}
