import assert from 'node:assert/strict';
import type { Recipe } from './recipe.ts';

const destination = `
[[notifications]]
name = "ansible"
type = "webhook"
url = "http://127.0.0.1:8080/events"`;

export const ansible: Recipe = {
  name: 'ansible',
  page: 'docs/reference/applications.md',
  headings: ['Ansible'],
  needs: { pypi: ['ansible==12.3.0', 'boto3'] },
  version: 'ansible-community --version',
  async run(terminal, store) {
    // boto3 uploads the larger file in parts.
    await terminal.shell('mkdir photos; echo cat > photos/cat.jpg; head -c 9M /dev/urandom > photos/film');
    await terminal.next();
    assert.equal(await terminal.shell('aws s3 cp s3://demo/ansible/cat.jpg -'), 'cat');

    await terminal.shell(`echo '${destination}' >> "$STORE/config/server.toml"`);
    await store.restart();
    await terminal.shell('eval "$(cd "$STORE" && s3d env)"; cp "$DRIVERS/ansible.yml" .');
    const play = async (tag: string): Promise<string> => {
      const output = await terminal.shell(`ansible-playbook ansible.yml --tags ${tag} 2>&1`);
      // Some modules only warn when the store refuses a request.
      assert.doesNotMatch(output, /does not allow ACLs|not implemented/i);
      return output;
    };
    for (const tag of ['buckets', 'objects', 'iam']) {
      await play(tag);
      assert.match(await play(tag), / changed=0 /);
    }
    for (const tag of ['use', 'remove']) await play(tag);
    await terminal.shell('cmp photos/film copy');
    const left = await terminal.shell(`aws s3 ls; aws iam list-policies --scope Local
      for kind in users groups roles instance-profiles; do aws iam list-$kind; done`);
    assert.doesNotMatch(left, /play-/);
  },
};
