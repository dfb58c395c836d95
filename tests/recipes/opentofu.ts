import assert from 'node:assert/strict';
import { realpath, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Recipe } from './recipe.ts';
import type { Terminal } from './terminal.ts';

const domain = 's3.example.com';
const listAll = `aws s3 ls; aws iam list-policies --scope Local
  for kind in users groups roles instance-profiles open-id-connect-providers; do aws iam list-$kind; done`;

/** Replacements in the page's resources: one change of each kind that the provider makes in place. */
const changes = [
  ['team = "finance", stage = "test", year = "2026"', 'team = "audit"'],
  ['{ team = "finance" }', '{ site = "north" }'],
  ['/in/*', '/new/*'],
  ['name = "uploaders"', 'name = "senders"'],
  ['Reads all reports', 'Reads'],
  ['3600', '7200'],
  ['Effect    = "Allow"', 'Sid = "Scanner"\nEffect = "Allow"'],
] as const;

/** Makes OpenTofu take the provider from conda-forge's package, because the network has no registry. */
async function useLocalProvider(terminal: Terminal): Promise<void> {
  const plugins = join(await realpath(terminal.path('bin/tofu')), '../../plugins');
  await terminal.shell(
    `cp -rs '${plugins}' mirror; mv mirror/registry.terraform.io mirror/registry.opentofu.org`,
  );
  const mirror = `filesystem_mirror { path = "${terminal.path('mirror')}" }`;
  await writeFile(terminal.path('.tofurc'), `provider_installation {\n${mirror}\n}\n`);
}

async function runLifeCycle(terminal: Terminal): Promise<void> {
  await useLocalProvider(terminal);
  await terminal.next();
  // Exits with 0 only if nothing is left to do.
  await terminal.shell('tofu plan -detailed-exitcode');
  const { id, secret } = JSON.parse(await terminal.shell('tofu output -json key')) as Record<string, string>;
  const aws = (words: string): Promise<string> =>
    terminal.shell(`AWS_ACCESS_KEY_ID='${id}' AWS_SECRET_ACCESS_KEY='${secret}' aws ${words}`);
  await aws('s3 cp main.tf s3://reports/in/');
  await assert.rejects(aws('s3 cp main.tf s3://reports/new/'), { output: /AccessDenied/ });
  await aws('sts assume-role --role-arn arn:aws:iam::123456789012:role/auditor --role-session-name check');

  let resources = await readFile(terminal.path('main.tf'), 'utf8');
  for (const [before, after] of changes) {
    assert.ok(resources.includes(before), before);
    resources = resources.replace(before, after);
  }
  await writeFile(terminal.path('main.tf'), resources);
  await terminal.shell('tofu apply -auto-approve; tofu plan -detailed-exitcode');
  await aws('s3 cp main.tf s3://reports/new/');
  await assert.rejects(aws('s3 cp main.tf s3://reports/in/'), { output: /AccessDenied/ });
  const tags = await terminal.shell('aws s3api get-bucket-tagging --bucket reports --output text');
  assert.equal(tags, 'TAGSET\tteam\taudit');

  await terminal.next();
  await assert.rejects(aws('s3 ls'), { output: /InvalidAccessKeyId/ });
  assert.doesNotMatch(await terminal.shell(listAll), /reports|scanner|senders|uploaders|auditor/);
}

const byAddress: Recipe = {
  name: 'opentofu',
  page: 'docs/use/terraform.md',
  headings: ['A bucket, a user and a role'],
  needs: { conda: { tofu: 'opentofu terraform-provider-aws' } },
  version: 'tofu version',
  run: runLifeCycle,
};

/** The provider learns the account, and so uses STS and S3 Control too. */
const byDomain: Recipe = {
  ...byAddress,
  name: 'opentofu-domain',
  async run(terminal, store) {
    await terminal.shell(`sed -i '1i domain = "${domain}"' "$STORE/config/server.toml"`);
    await store.restart();
    await writeFile(terminal.path('hosts'), `127.0.0.1 localhost ${domain} 123456789012.${domain}\n`);
    await terminal.shell(`
      tofu() {
        TF_VAR_by_address=false TF_VAR_endpoint=https://${domain}:8443 \\
          unshare -m sh -c 'mount --bind hosts /etc/hosts && exec tofu "$@"' tofu "$@"
      }`);
    await runLifeCycle(terminal);
  },
};

/** Applies the files of opentofu/, which have every setting and IAM resource. The store is its own remote. */
const everything: Recipe = {
  ...byAddress,
  name: 'opentofu-everything',
  async run(terminal, store) {
    await terminal.shell(`printf '%s\\n' '[[notifications]]' 'name = "tofu"' 'type = "webhook"' \\
      'url = "http://127.0.0.1:8080/events"' >> "$STORE/config/server.toml"`);
    await store.restart();
    await useLocalProvider(terminal);
    await terminal.shell(`
      cp '${join(import.meta.dirname, 'opentofu')}'/*.tf .
      aws s3 mb s3://far-tier
      aws s3api create-bucket --bucket far-replicas --object-lock-enabled-for-bucket
      cd "$STORE"
      echo "$AWS_SECRET_ACCESS_KEY" | s3d admin remote add far -endpoint "$AWS_ENDPOINT_URL" \\
        -access-key "$AWS_ACCESS_KEY_ID" -secret-file - -ca "$AWS_CA_BUNDLE"
      s3d admin tier add COLD -remote far -bucket far-tier
      s3d admin tier alias COLD GLACIER
      cd`);
    await terminal.next();
    await terminal.shell('tofu plan -detailed-exitcode -no-color -concise -compact-warnings');

    await terminal.until('aws s3api head-object --bucket tofu-two --key old/note | grep COLD');
    assert.equal(
      await terminal.shell('aws s3 sync --quiet s3://tofu-two/old old; cat old/note'),
      'from the tier',
    );
    const upload = `aws s3 cp --sse-c AES256 --sse-c-key ${'k'.repeat(32)} main.tf`;
    await terminal.shell(`${upload} s3://tofu-two/`);
    await assert.rejects(terminal.shell(`${upload} s3://tofu-one/`), { output: /AccessDenied/ });

    await terminal.next();
    assert.doesNotMatch(await terminal.shell(listAll), /tofu-/);
  },
};

export const openTofuRecipes: readonly Recipe[] = [byAddress, byDomain, everything];
