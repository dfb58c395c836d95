import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { postgresPrograms } from '../harness/postgres_server.ts';
import { pythonVersion } from './clients.ts';
import type { Recipe } from './recipe.ts';

const page = 'docs/reference/applications.md';

export const pgBackRest: Recipe = {
  name: 'pgbackrest',
  page,
  headings: ['pgBackRest'],
  needs: { debian: ['pgbackrest', ...(postgresPrograms() === undefined ? ['postgresql'] : [])] },
  user: 'postgres',
  version: 'pgbackrest version; postgres --version',
  async run(terminal) {
    await terminal.shell(`
      PATH='${postgresPrograms() ?? ''}':$PATH PGDATA=$PWD/database PGHOST=$PWD
      PGBACKREST_LOCK_PATH=$PWD PGBACKREST_LOG_PATH=$PWD PGBACKREST_SPOOL_PATH=$PWD PGBACKREST_PG1_SOCKET_PATH=$PWD
      initdb --no-sync
      echo "unix_socket_directories = '$PWD'" >> database/postgresql.conf`);
    try {
      await terminal.shell(`
        pg_ctl start -l postgres.log
        psql -c 'CREATE TABLE orders AS SELECT generate_series(1, 1000) AS id'`);
      await terminal.next();
      // These rows are only in the archived log. `check` waits until the log has been archived.
      await terminal.shell(`
        psql -c 'INSERT INTO orders SELECT generate_series(1001, 2000)'
        pgbackrest --stanza=main check
        pg_ctl stop -m immediate
        rm -r database`);
      await terminal.next();
      await terminal.until(`test "$(psql -Atc 'SELECT pg_is_in_recovery()')" = f`);
      assert.equal(await terminal.shell("psql -Atc 'SELECT count(*), sum(id) FROM orders'"), '2000|2001000');
    } finally {
      await terminal.shell('if pg_ctl status; then pg_ctl stop -m immediate; fi');
    }
  },
};

export const iceberg: Recipe = {
  name: 'iceberg',
  page,
  headings: ['Iceberg'],
  needs: { pypi: ['pyiceberg[pyarrow,sql-sqlite]==0.12.0'] },
  version: pythonVersion('pyiceberg'),
  async run(terminal) {
    assert.equal(await terminal.next(), "{'id': [1, 3]} {'id': [1, 2, 3]}");
    assert.match(await terminal.shell('aws s3 ls --recursive s3://demo/iceberg/'), /\/data\/.*\.parquet/);
  },
};

/** A resource whose creation lasts as long as the file `hold` exists, so that Terraform holds its lock that long. */
const terraformResources = `
variable "text" { default = "first" }
resource "terraform_data" "example" {
  triggers_replace = var.text
  provisioner "local-exec" { command = "touch creating; while [ -e hold ]; do sleep 0.1; done" }
}
output "text" { value = terraform_data.example.triggers_replace }
`;

export const terraform: Recipe = {
  name: 'terraform',
  page: 'docs/use/clients.md',
  headings: ['Terraform'],
  needs: { conda: { terraform: 'terraform' } },
  version: 'terraform version | sed -n 1p',
  async run(terminal) {
    await writeFile(terminal.path('main.tf'), terraformResources);
    await terminal.next();
    await terminal.shell('touch hold; rm creating');
    await terminal.serve('terraform apply -auto-approve -var text=second; touch applied', 'test -e creating');
    await assert.rejects(terminal.shell('terraform apply -no-color -auto-approve -var text=third'), {
      output: /Error acquiring the state lock.*PreconditionFailed/s,
    });
    await terminal.shell('rm hold');
    await terminal.until('test -e applied');
    const state = 'aws s3 cp s3://demo/terraform/main.tfstate - | jq -r .outputs.text.value';
    assert.equal(await terminal.shell(state), 'second');
    // Exits with 0 only if the lock is free and nothing is left to do.
    await terminal.shell('terraform plan -detailed-exitcode -var text=second');
  },
};

export const nextcloud: Recipe = {
  name: 'nextcloud',
  page,
  headings: ['Nextcloud'],
  needs: { debian: ['php-cli', 'php-curl', 'php-xml'], named: { NEXTCLOUD_3RDPARTY: '3rdparty' } },
  version: `php -r 'require "bin/3rdparty/autoload.php"; echo "AWS SDK for PHP ", Aws\\Sdk::VERSION, ", PHP ", PHP_VERSION;'`,
  async run(terminal) {
    await terminal.shell('mkdir config');
    await terminal.next();
    await terminal.shell(`
      env -u AWS_CA_BUNDLE -u AWS_ACCESS_KEY_ID -u AWS_SECRET_ACCESS_KEY \\
        php -d curl.cainfo=ca.pem -d openssl.cafile=ca.pem "$DRIVERS/nextcloud.php" bin/3rdparty config/s3d.config.php`);
  },
};

export const gitLab: Recipe = {
  name: 'gitlab',
  page,
  headings: ['GitLab'],
  needs: { debian: ['ruby-fog-aws'] },
  version: `/usr/bin/ruby -r fog/aws/version -e 'puts "fog-aws #{Fog::AWS::VERSION}"'`,
  async run(terminal) {
    await terminal.next();
    await terminal.shell('SSL_CERT_FILE=$AWS_CA_BUNDLE /usr/bin/ruby "$DRIVERS/gitlab.rb" gitlab.rb');
  },
};
