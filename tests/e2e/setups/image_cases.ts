/** What the image promises beyond the samples. These cases share their build. */
import { expect, onTestFinished, test } from 'vitest';
import type { z } from 'zod';
import { useStore } from './application.ts';
import { Deployment, type Programs } from './deployment.ts';
import { setupSchema } from './setup.ts';

const key = { MINIO_ROOT_USER: 'admin', MINIO_ROOT_PASSWORD: 'correct/horse@1' };

/** Sets a store up. All names begin with `$0`. */
const setUp = `
  mkdir -p /seed/inner; echo one > /seed/a.json; echo two > '/seed/inner/b c+ä.png'
  mc alias set s http://minio:9000/ admin correct/horse@1
  mc mb s/$0-a s/$0-b/folder; mc mb -p s/$0-a; mc mb --with-lock --region eu-west-1 s/$0-c
  mc anonymous set public s/$0-a; mc anonymous set download s/$0-a/
  mc anonymous set public s/$0-b/x; mc anonymous set download s/$0-b/y/; mc anonymous set upload s/$0-b/z
  mc anonymous set none s/$0-b/x
  mc version enable s/$0-b
  mc ilm rule add --expire-days 7 --prefix tmp/ s/$0-b; mc ilm rule add --noncurrent-expire-days 2 s/$0-b
  mc cp /seed/a.json s/$0-a; mc cp /seed/a.json s/$0-a/named; mc cp -r /seed s/$0-a/with; mc cp -r /seed/ s/$0-a/without
  mc cp -r /seed/a.json s/$0-a/single; mc mirror /seed s/$0-a/mirror; mc mirror /seed s/$0-a/mirror
  echo three | mc pipe s/$0-a/piped
  echo '{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:*"],"Resource":["arn:aws:s3:::'$0'-c/*"]}]}' > /policy
  mc admin policy create s $0 /policy
  mc admin user add s $0-user secret-of-the-user
  mc admin group add s $0-group $0-user
  mc admin policy attach s readwrite --user $0-user; mc admin policy attach s readwrite --user=$0-user
  mc admin user svcacct add s $0-user --access-key $0-key --secret-key secret-of-the-key --policy /policy`;

/** Prints what `setUp` has made, without times and random IDs. */
const show = `
  mc ls -r s/$0-a | cut -d] -f2; mc ls s/$0-b | cut -d] -f2
  mc stat s/$0-a/named | grep Content-Type
  mc version info s/$0-b; mc version info s/$0-c
  mc ilm rule export s/$0-b | sed 's/"ID":"[^"]*"//g'
  mc admin user info s $0-user; mc admin user svcacct info --policy s $0-key | grep -o 'arn[^"]*'
  for path in a/ a/piped 'a?uploads' b/ 'b?prefix=y/' 'b?prefix=x' 'b?uploads' b/x b/y/1 b/z1; do
    for method in PUT GET; do curl -s -o /dev/null -w "$method $path %{http_code}\\n" -X $method -d '' "minio:9000/$0-$path"; done
  done`;

export function imageCases(programs: () => Programs): void {
  async function create(facts: Partial<z.input<typeof setupSchema>>) {
    const setup = setupSchema.parse({
      source: '',
      env: key,
      app: { key: Object.values(key).join(':') },
      ...facts,
    });
    const deployment = await Deployment.create(setup, programs());
    onTestFinished(() => deployment[Symbol.asyncDispose]());
    const server = deployment.servers[0]!;
    return { deployment, server, shell: (...script: string[]) => server.exec('sh', '-ec', ...script) };
  }

  test("has an mc that sets a store up as MinIO's does, and refuses the rest", async () => {
    const { deployment, shell } = await create({
      command: 'server /data',
      env: { ...key, MINIO_REGION: 'eu-west-1' },
    });
    const real = (...script: string[]): Promise<string> => deployment.client.exec('sh', '-ec', ...script);
    await deployment.start();
    await Promise.all([shell(setUp, 'ours'), real(setUp, 'real')]);
    expect((await real(show, 'ours')).replaceAll('ours', 'real')).toBe(await real(show, 'real'));
    const reads = 'for at in s s/real-a/with/seed; do mc ls $at | cut -d] -f2; done; mc cat s/real-a/piped';
    expect(await shell(reads)).toBe(await real(reads));
    const older = `mc config host add old http://localhost:9000 admin correct/horse@1 S3v4; mc ready old
      mc admin policy set old ours user=ours-user; mc admin user ls old; mc policy get old/real-a`;
    expect(await shell(older)).toMatch(/"policyName":"ours".*`download`/s);
    for (const [line, error] of Object.entries({
      'mc mb s/ours-a': 'BucketAlreadyOwnedByYou',
      'mc alias set t http://minio:9000 admin wrong-password': 'SignatureDoesNotMatch',
      'mc admin user info s nobody': 'XMinioAdminNoSuchUser',
      'mc ls local': 'has no key',
      'mc ilm rule add --expire-days 1 --tags a=b s/ours-a': 'has no flag --tags',
      'mc replicate ls s/ours-a': 'which has only: alias set',
    }))
      await expect(shell(line)).rejects.toThrow(error);
  });

  test('changes its user, finds the secrets of the default names, and stops cleanly, with a read-only root', async () => {
    const { deployment, server, shell } = await create({
      command: 'server data',
      read_only: true,
      env: { MINIO_USERNAME: 'm', MINIO_GROUPNAME: 'm', MINIO_UID: '1234', MINIO_GID: '99' },
      files: {
        '/run/secrets/access_key': key.MINIO_ROOT_USER,
        '/run/secrets/secret_key': key.MINIO_ROOT_PASSWORD,
      },
      wait: { log: 'API:', stream: 'stderr', seconds: 60 },
    });
    await deployment.start();
    await useStore(deployment, { name: 'new' });
    expect(await shell('stat -c %u:%g /data/.s3d.sys')).toBe('1234:99\n');
    expect(await server.stop('SIGTERM')).toBe(0);
  });

  test("takes Bitnami's ports and alias, and puts a new store on the volume that is mounted", async () => {
    const env = {
      ...key,
      MINIO_API_PORT_NUMBER: '9100',
      MINIO_CONSOLE_PORT_NUMBER: '9101',
      MINIO_DEFAULT_BUCKETS: 'one:download',
    };
    const health = { test: 'mc ready local', timeout: 3 };
    const { deployment, shell } = await create({
      env,
      health,
      user: '4321',
      port: 9100,
      volumes: { '/data': 'named' },
    });
    await deployment.start();
    await shell(
      'test -d /data/.s3d.sys; curl -f localhost:9101/console/ localhost:9100/one; mc mb local/two; s3d-healthcheck',
    );
    expect(await deployment.log()).not.toContain('has no effect');
  });

  test("makes no store on its own volume if that covers a part of the operator's", async () => {
    const { deployment } = await create({
      command: 'server /bitnami/minio/data',
      volumes: { '/bitnami': 'named' },
    });
    await expect(deployment.start()).rejects.toThrow('covers /bitnami/minio/data');
  });

  test("forms a cluster's line of Bitnami's variables", async () => {
    const { shell } = await create({
      env: { MINIO_DISTRIBUTED_MODE_ENABLED: 'yes' },
      files: { '/usr/bin/minio': 'echo "$@"' },
    });
    const line = (nodes: string): Promise<string> =>
      shell('MINIO_DISTRIBUTED_NODES=$0 docker-entrypoint.sh', nodes);
    expect(await line('a,b')).toContain(
      ' http://a:9000/bitnami/minio/data http://b:9000/bitnami/minio/data\n',
    );
    expect(await line('m-{0...3}:9000/data-{0...1}')).toContain(' http://m-{0...3}:9000/data-{0...1}\n');
  });

  test.each([
    ['/export', {}, 'set MINIO_DATA_DIR=/export'],
    ['/export/data', {}, 'set MINIO_DATA_DIR=/export/data'],
    ['/data', { MINIO_DATA_DIR: '/export' }, 'set MINIO_DATA_DIR=/data'],
    ['{/data,/bitnami/minio/data}', {}, 'both /data and /bitnami/minio/data hold a store'],
  ])('without a command, does not overlook a MinIO in %s', async (folders, env, error) => {
    const { deployment, shell } = await create({ env: { ...key, ...env }, volumes: { '/export': 'named' } });
    await shell(`mkdir -p ${folders}/.minio.sys`);
    await expect(deployment.start()).rejects.toThrow(error);
  });
}
