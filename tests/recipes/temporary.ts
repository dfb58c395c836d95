import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import type { Recipe } from './recipe.ts';

const awsCli: Recipe = {
  name: 'sts-aws-cli',
  page: 'docs/use/temporary.md',
  headings: ['Roles', 'Fewer rights for an hour'],
  needs: {},
  version: 'aws --version',
  async run(terminal) {
    assert.match(await terminal.next(), /arn:aws:sts::123456789012:assumed-role\/reader\//);
    assert.match(await terminal.shell('! aws --profile reader s3 mb s3://of-reader 2>&1'), /AccessDenied/);
    await terminal.next();
    assert.match(await terminal.shell('! aws s3 cp - s3://inbox/bob/a 2>&1 <<< text'), /AccessDenied/);
    await terminal.shell('unset AWS_SESSION_TOKEN; eval "$(cd "$STORE"; s3d env)"');
    assert.equal(await terminal.shell('aws s3 cp s3://inbox/ann/hello.txt -'), 'hello');
  },
};

const boto3: Recipe = {
  name: 'sts-boto3',
  page: 'docs/reference/iam.md',
  headings: ['boto3'],
  needs: {},
  version: `python3 -c 'import boto3; print(boto3.__version__)'`,
  async run(terminal) {
    assert.match(await terminal.next(), /\nfigures$/);
  },
};

const minioGo: Recipe = {
  name: 'sts-minio-go',
  page: 'docs/reference/iam.md',
  headings: ['minio-go'],
  needs: { go: 'minio_sts' },
  version: `grep -o 'minio-go/v7 v[^ ]*' go.mod`,
  async run(terminal) {
    for (const name of ['GOMODCACHE', 'GOCACHE']) {
      await terminal.shell(
        `export ${name}='${execFileSync('go', ['env', name], { encoding: 'utf8' }).trim()}'`,
      );
    }
    await terminal.shell(
      'cp "$DRIVERS"/minio_sts/go.{mod,sum} .; export GOPROXY=off GOTMPDIR=/tmp TMPDIR=/tmp',
    );
    await terminal.next();
    assert.equal(await terminal.shell('aws s3 cp s3://jobs/done -'), 'yes');
  },
};

export const temporaryRecipes: readonly Recipe[] = [awsCli, boto3, minioGo];
