import { createHash, randomBytes } from 'node:crypto';
import { createReadStream, readFileSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { findBlocks } from '../docs/markdown.ts';
import { SshHosts } from '../docs/ssh_hosts.ts';

const names = ['node1', 'node2', 'node3', 'node4', 'node5'];
// The page has three hosts. With five, two can be lost.
const [fiveCommands = '', afterwards = ''] = findBlocks(readFileSync('docs/deploy/cluster.md', 'utf8'))
  .filter(({ language }) => language === 'sh')
  .map(({ text }) =>
    text.replaceAll(/node1([, ])node2\1node3/g, (_, between: string) => names.join(between)),
  );
const withKeys = 'eval "$(s3d env)"\n';

let hosts: SshHosts;
beforeAll(async () => {
  hosts = await SshHosts.open(names);
  return () => hosts.close();
});

test('the five commands of docs/deploy/cluster.md make a cluster, and init prints the same ones', async () => {
  const printed = await hosts.run(`${fiveCommands}\naws s3 cp s3://first/hello.txt -`);
  expect(printed).toMatch(/\nhello\n$/);
  const [, ...following] = fiveCommands.split('\n');
  expect(following).toHaveLength(4);
  expect(printed).toContain(following.map((command) => `  ${command}\n`).join(''));
  for (const [at, name] of names.entries()) {
    const folder = join(hosts.homeOf(name), 's3d-host');
    expect(printed).toContain(`base path ${folder}\n`);
    expect(printed).toContain(`also runs database ${at + 1} in ${folder}/db/node-${at + 1}\n`);
    expect(printed).toContain(`s3d ready https://${name}:8443\n`);
  }
  // A node that is silent for a second is shown as suspect. The removal can't be repeated.
  const [looking = '', removing = ''] = afterwards.split(/^(?=rm )/m);
  await expect
    .poll(async () => (await hosts.run(looking)).match(/:9990 +up|follower|leader/g))
    .toHaveLength(10);
  await hosts.run(removing);
});

test('the token reads the metrics of a host', async () => {
  const curl = 'curl -fsS --cacert data/certs/ca.pem -H "Authorization: Bearer $(cat data/metrics.token)"';
  expect(await hosts.run(`${curl} https://node4:9443/metrics`)).toMatch(/^s3d_db_command_version.* 1$/m);
});

test('a second start on a host says why it fails, and leaves the first alone', async () => {
  const pidFile = join(hosts.homeOf('node1'), 's3d-host/s3d.pid');
  const pid = await readFile(pidFile, 'utf8');
  await expect(hosts.run('ssh -n node1 s3d-host/start -detach')).rejects.toThrow(
    /did not start on node1.*is in use by/s,
  );
  expect(await readFile(pidFile, 'utf8')).toBe(pid);
});

test('a download finishes although two hosts lose power during it', async () => {
  const content = randomBytes(32 * 1024 * 1024);
  await writeFile(join(hosts.folder, 'large'), content);
  await hosts.run(
    `${withKeys}aws s3api put-object --bucket first --key large --body large && mkfifo download`,
  );
  // This is one request, which goes only as fast as the pipe is read.
  const downloading = hosts.run(`${withKeys}aws s3api get-object --bucket first --key large download`);
  const reading = async (): Promise<string> => {
    const digest = createHash('sha256');
    let isFirst = true;
    for await (const piece of createReadStream(join(hosts.folder, 'download'))) {
      if (isFirst) await hosts.switchOff(['node2', 'node4']);
      isFirst = false;
      digest.update(piece as Buffer);
    }
    return digest.digest('hex');
  };
  const [digest] = await Promise.all([reading(), downloading]);
  expect(digest).toBe(createHash('sha256').update(content).digest('hex'));
  // A new download can't have read any shard before the hosts were lost.
  await hosts.run(
    'eval "$(s3d env -host node5)"\nAWS_MAX_ATTEMPTS=10 aws s3 cp s3://first/large again && cmp large again',
  );
});
