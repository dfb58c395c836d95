import { join } from 'node:path';
import { venv } from '../install_clients.ts';
import { runCommand } from './command.ts';
import { awsEnvironment, type Endpoint } from '../../harness/endpoint.ts';

/**
 * Runs a Python script with the installed clients. The variables `host` (HOST:PORT), `ca`, `key`, `secret` and `region`
 * describe the endpoint. Returns its output.
 */
export async function python(endpoint: Endpoint, script: string): Promise<string> {
  const prelude = `import os
host = os.environ["AWS_ENDPOINT_URL"].removeprefix("https://")
ca = os.environ["AWS_CA_BUNDLE"]
key, secret = os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"]
region = os.environ["AWS_DEFAULT_REGION"]
`;
  return runCommand(join(venv, 'bin/python'), {
    args: ['-c', prelude + script],
    env: awsEnvironment(endpoint),
  });
}
