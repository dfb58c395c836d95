import assert from 'node:assert/strict';
import { appendFile, writeFile } from 'node:fs/promises';
import { configOf } from './page.ts';
import type { Recipe } from './recipe.ts';
import type { Terminal } from './terminal.ts';

const version = 's3d version';

/** Sends a signed request by curl, which starts much faster than aws-cli. Returns the status and the body. */
function request(terminal: Terminal, path: string, flags = ''): Promise<string> {
  return terminal.shell(`
    status=$(curl -sS -o .body -w '%{http_code}' --cacert "$AWS_CA_BUNDLE" --aws-sigv4 "aws:amz:$AWS_DEFAULT_REGION:s3" \\
      -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \\
      -H 'content-type: text/plain' ${flags} "$AWS_ENDPOINT_URL/${path}")
    echo "$status $(cat .body)"; : > .body`);
}

const put = (text: string): string => `-X PUT --data-binary '${text}'`;
const denied = /^403 .*AccessDenied/s;

/** Signs the next requests with the key that a command has printed. */
async function useKey(terminal: Terminal, output: string): Promise<void> {
  const [, id, secret] =
    /\b(S3D[A-Z0-9]+)\b.*secret\S*(?: access key)?\W+?([\w/+]{30,})/is.exec(output) ?? [];
  assert(id !== undefined && secret !== undefined, output);
  await terminal.shell(`AWS_ACCESS_KEY_ID=${id} AWS_SECRET_ACCESS_KEY=${secret}`);
}

/** Gives the recipe the config of the shared store, as if it ran in that store's folder. */
const enterStore = 'ln -s "$STORE/config" config';

const users: Recipe = {
  name: 'users',
  page: 'docs/use/access.md',
  headings: ['Users and keys', 'Service-account keys'],
  needs: {},
  version,
  async run(terminal) {
    await terminal.shell(enterStore);
    for (const bucket of ['logs-eu', 'logs-us', 'private']) {
      assert.equal(await request(terminal, bucket, '-X PUT'), '200');
      assert.equal(await request(terminal, `${bucket}/a`, put('text')), '200');
    }
    await useKey(terminal, await terminal.next());
    assert.equal(await request(terminal, 'logs-us/a'), '200 text');
    assert.match(await request(terminal, 'logs-us/a', put('other')), denied);
    assert.match(await request(terminal, 'private/a'), denied);
    await useKey(terminal, await terminal.next());
    assert.equal(await request(terminal, 'logs-eu/a'), '200 text');
    assert.match(await request(terminal, 'logs-us/a'), denied);
  },
};

const prefix: Recipe = {
  name: 'prefix',
  page: 'docs/use/access.md',
  headings: ['A key for one prefix'],
  needs: {},
  version,
  async run(terminal) {
    await terminal.shell(enterStore);
    const output = await terminal.next();
    assert.equal(await request(terminal, 'shared', '-X PUT'), '200');
    assert.equal(await request(terminal, 'shared/anna/a', put('secret')), '200');
    await useKey(terminal, output);
    assert.equal(await request(terminal, 'shared/ann/a', put('text')), '200');
    assert.equal(await request(terminal, 'shared/ann/a'), '200 text');
    assert.match(await request(terminal, 'shared?prefix=ann%2F'), /^200 .*<Key>ann\/a</s);
    assert.equal(await request(terminal, 'shared/ann/a', '-X DELETE'), '204');
    for (const [path, flags] of [
      ['shared/anna/a', ''],
      ['shared/anna/a', put('other')],
      ['shared/anna/a', '-X DELETE'],
      ['shared/ann/copy', `-X PUT -H 'x-amz-copy-source: shared/anna/a'`],
      ['shared/ann/public', `${put('text')} -H 'x-amz-acl: public-read'`],
      ['shared', ''],
      ['shared?prefix=ann', ''],
      ['shared?policy=', '-X DELETE'],
      ['bucket-of-ann', '-X PUT'],
    ] as const) {
      assert.match(await request(terminal, path, flags), denied, `${flags} ${path}`);
    }
  },
};

const groups: Recipe = {
  name: 'groups',
  page: 'docs/use/access.md',
  headings: ['Groups and managed policies'],
  needs: {},
  version,
  async run(terminal) {
    await terminal.shell(enterStore);
    const output = await terminal.next();
    assert.equal(await request(terminal, 'reports', '-X PUT'), '200');
    assert.equal(await request(terminal, 'reports/a', put('text')), '200');
    await useKey(terminal, output);
    assert.equal(await request(terminal, 'reports/a'), '200 text');
    assert.match(await request(terminal, 'reports/a', put('other')), denied);
  },
};

/** Waits until the store of the recipe's folder can write. */
const serves = (port: number): string =>
  `curl -fs --cacert data/certs/ca.pem https://127.0.0.1:${port + 1000}/health/write`;

const declare: Recipe = {
  name: 'declare',
  page: 'docs/use/declare.md',
  headings: ['Applying a file', 'What the file no longer names'],
  needs: {},
  version,
  async run(terminal) {
    const [store = '', config = ''] = configOf(declare.page).split('# config/server.toml');
    await terminal.shell('s3d init -port 8843; mkdir data; eval "$(s3d env)"');
    await writeFile(terminal.path('store.toml'), store);
    const stop = await terminal.serve('s3d', serves(8843));
    assert.match(await terminal.next(), /would create users.shop\n.*created users.shop\n.*nothing changes$/s);
    await terminal.shell('eval "$(s3d env)"; s3d admin user add former -account 123456789012');
    assert.match(await terminal.next(), /would delete users.former\n.*deleted users.former\n/s);

    await stop();
    await terminal.shell('rm -r data; mkdir data');
    await appendFile(terminal.path('config/server.toml'), `\n${config}\n`);
    await terminal.serve('s3d', serves(8843));
    await terminal.shell('AWS_ACCESS_KEY_ID=shop-1 AWS_SECRET_ACCESS_KEY=$(cat shop.secret)');
    assert.equal(await request(terminal, 'photos/shop/a', put('text')), '200');
    assert.match(await request(terminal, 'photos/other/a', put('text')), denied);
    assert.match(await request(terminal, 'reports/a'), /^404/);
    assert.match(await request(terminal, 'reports/a', put('text')), denied);
  },
};

const buckets: Recipe = {
  name: 'buckets',
  page: 'docs/use/buckets.md',
  headings: [
    ...['Buckets', 'Versioning', 'Restoring a deleted object', 'Restoring an older version'],
    ...['Object lock', 'Lifecycle rules', 'Websites', 'Quotas', 'Events'],
  ],
  needs: {},
  version,
  async run(terminal) {
    await terminal.shell('s3d init -port 8543; mkdir photos; echo cat > photos/cat.txt');
    const config = configOf(buckets.page).replace('/srv/photos', terminal.path('photos'));
    await appendFile(terminal.path('config/server.toml'), `\n${config.replace(/^redis_url.*/m, '')}\n`);
    await terminal.serve('s3d', serves(8543));
    await terminal.next();
    assert.equal(await request(terminal, 'photos/cat.txt'), '200 cat');

    await terminal.next();
    assert.match(await request(terminal, 'notes/plan.txt'), /^404/);
    await terminal.next();
    assert.equal(await request(terminal, 'notes/plan.txt'), '200 second');
    await terminal.next();
    assert.equal(await request(terminal, 'notes/plan.txt'), '200 first');

    await terminal.next();
    const id = /x-amz-version-id: (\S+)/.exec(
      await request(terminal, 'vault/a', `-i ${put('text')} -H 'content-md5: HLJR7A1WjeapKbUgxK7Y0Q=='`),
    )?.[1];
    assert.match(await request(terminal, `vault/a?versionId=${id}`, '-X DELETE'), denied);
    const bypass = `-X DELETE -H 'x-amz-bypass-governance-retention: true'`;
    assert.equal(await request(terminal, `vault/a?versionId=${id}`, bypass), '204');

    await terminal.next();
    assert.match(
      await request(terminal, 'notes/tmp/a', `-i ${put('text')}`),
      /x-amz-expiration: .*rule-id="tmp"/,
    );
    assert.doesNotMatch(await request(terminal, 'notes/a', `-i ${put('text')}`), /x-amz-expiration/);

    await terminal.shell('mkdir public; echo home > public/index.html; echo sorry > public/error.html');
    await terminal.next();
    const browse = `curl -sS --cacert "$AWS_CA_BUNDLE" -w '%{http_code}' -H 'Host: blog.web.example.com:8543' $AWS_ENDPOINT_URL`;
    assert.equal(await terminal.shell(`${browse}/`), 'home\n200');
    assert.match(await terminal.shell(`${browse}/missing`), /^sorry\n404$/);
    assert.match(await terminal.shell(`${browse}/index.html -X DELETE`), /405$/);

    assert.match(await terminal.next(), /of 10737418240\n.* of 1000000\nuploads +0 bytes, which count too$/);

    await terminal.serve(
      `node -e "http.createServer((from, to) => from.on('end', () => to.end()).pipe(fs.createWriteStream('events', { flags: 'a' }))).listen(8080, '127.0.0.1')"`,
      'curl -fs http://127.0.0.1:8080',
    );
    await terminal.next();
    assert.equal(await request(terminal, 'notes/new', put('text')), '200');
    await terminal.until(`grep '"key":"new"' events`);
  },
};

/** Starts a store on four folders, and stores an object that is too large to be kept in the metadata. */
async function startOnDisks(terminal: Terminal, port: number): Promise<() => Promise<void>> {
  await terminal.shell(
    `mkdir -p mnt/{a,b,c,d}; s3d init -port ${port} -disks "$PWD/mnt/a,$PWD/mnt/b,$PWD/mnt/c,$PWD/mnt/d"`,
  );
  const stop = await terminal.serve('s3d', serves(port));
  await terminal.shell('eval "$(s3d env)"');
  assert.equal(await request(terminal, 'kept', '-X PUT'), '200');
  assert.equal(await request(terminal, 'kept/a', put(content)), '200');
  return stop;
}

const content = 'content '.repeat(1000).trim();

const disk: Recipe = {
  name: 'disk',
  page: 'docs/operate/disks.md',
  headings: ['Replacing a disk'],
  needs: {},
  version,
  async run(terminal) {
    await startOnDisks(terminal, 8643);
    await terminal.shell('mv mnt/b failed; mkdir mnt/b');
    await terminal.until('! s3d admin health > health && grep -F "$PWD/mnt/b" health || false');
    assert.equal(await request(terminal, 'kept/a'), `200 ${content}`);
    await terminal.shell('mkdir mnt/b/shards; touch mnt/b/shards/foreign');
    await assert.rejects(terminal.shell('s3d disk replace "$PWD/mnt/b"'));
    await terminal.shell('rm mnt/b/shards/foreign');
    await terminal.next();
    // It fails unless all four shards can be read.
    await terminal.shell('s3d admin object inspect kept a');
  },
};

const backup: Recipe = {
  name: 'backup',
  page: 'docs/operate/backup.md',
  headings: ['Backing up the metadata', 'Restoring a backup', 'Recovering from the disks'],
  needs: {},
  version,
  async run(terminal) {
    const stopStore = await startOnDisks(terminal, 8743);
    await terminal.next();
    assert.equal(await request(terminal, 'kept/a', '-X DELETE'), '204');
    assert.equal(await request(terminal, 'kept/later', put(content)), '200');
    await assert.rejects(terminal.shell('s3d admin db restore metadata.backup'), { output: /not empty/ });
    await stopStore();
    // Nobody can be asked here.
    await terminal.shell(`${(await terminal.take()).trim()} -yes`);
    const stopRestored = await terminal.serve('s3d', serves(8743));
    assert.equal(await request(terminal, 'kept/a'), `200 ${content}`);
    assert.match(await request(terminal, 'kept/later'), /^404/);
    await terminal.next();
    await terminal.until(`(s3d admin health -json || true) | grep '"current"'`);
    await stopRestored();
    await terminal.shell('rm -r config data mnt/a mnt/b');
    const recover = `echo "$AWS_SECRET_ACCESS_KEY" | ${(await terminal.take()).trim()} -yes`;
    assert.match(await terminal.shell(recover), /Checked 1 object version: none lacks/);
  },
};

/** Recipes for the tasks of an operator. They need no downloads, so `make e2e` runs them too. */
export const guideRecipes: readonly Recipe[] = [users, prefix, groups, declare, buckets, disk, backup];
