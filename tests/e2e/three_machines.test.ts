import { readFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { findBlocks } from '../docs/markdown.ts';
import { SshHosts } from '../docs/ssh_hosts.ts';

test('"Three machines" of docs/deploy/cluster.md works as printed, and survives the loss of a host', async () => {
  const [commands = '', afterwards = ''] = findBlocks(readFileSync('docs/deploy/cluster.md', 'utf8')).map(
    ({ text }) => text,
  );
  const hosts = await SshHosts.open(['node1', 'node2', 'node3']);
  onTestFinished(() => hosts.close());
  expect(await hosts.run(commands)).toContain('writes with any 1 host down');
  // A node that is silent for a second is shown as suspect. The removal can't be repeated.
  const [looking = '', removing = ''] = afterwards.split(/^(?=rm )/m);
  await expect
    .poll(async () => (await hosts.run(looking)).match(/:9990 +up|follower|leader/g))
    .toHaveLength(6);
  await hosts.run(removing);

  await hosts.switchOff(['node1']);
  const printed = await hosts.run(`eval "$(s3d env -host node2)"
export AWS_MAX_ATTEMPTS=10
head -c 100000 /dev/urandom > large
aws s3 cp --quiet large s3://first/large
aws s3 cp s3://first/large - | cmp - large
aws s3 cp s3://first/hello.txt -`);
  expect(printed).toBe('hello\n');
});
