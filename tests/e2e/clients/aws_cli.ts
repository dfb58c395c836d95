import { join } from 'node:path';
import { venv } from '../install_clients.ts';
import { runCommand } from './command.ts';
import { awsEnvironment, type Endpoint } from '../../harness/endpoint.ts';

/** Runs aws-cli with its default settings, but without retries. */
export async function aws(endpoint: Endpoint, ...args: readonly string[]): Promise<string> {
  return runCommand(join(venv, 'bin/aws'), { args, env: awsEnvironment(endpoint) });
}

/** Runs `aws s3api ...` and returns its parsed JSON output. */
export async function s3api(
  endpoint: Endpoint,
  ...args: readonly string[]
): Promise<Record<string, unknown>> {
  const text = await aws(endpoint, 's3api', '--output', 'json', ...args);
  return text.trim() === '' ? {} : (JSON.parse(text) as Record<string, unknown>);
}
