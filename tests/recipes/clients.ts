import assert from 'node:assert/strict';
import type { Recipe } from './recipe.ts';
import type { Terminal } from './terminal.ts';

const page = 'docs/use/clients.md';
const referencePage = 'docs/reference/applications.md';

/** Makes the folder that the examples store. `cat.jpg` is large enough for a multipart upload by aws-cli and boto3. */
async function makePhotos(terminal: Terminal): Promise<void> {
  await terminal.shell(`
    mkdir -p photos/2024
    head -c 9M /dev/urandom > photos/cat.jpg
    echo text > 'photos/2024/a b+ü.txt'`);
}

/** Returns steps that run the next block on the photos, and then a command that must succeed. */
function storesPhotos(check: string): (terminal: Terminal) => Promise<void> {
  return async (terminal) => {
    await makePhotos(terminal);
    await terminal.next();
    await terminal.shell(check);
  };
}

async function checkPresigned(terminal: Terminal, output: string): Promise<void> {
  const url = output.split('\n').at(-1) ?? '';
  await terminal.shell(`curl -fsS --cacert "$AWS_CA_BUNDLE" '${url}' | cmp - photos/cat.jpg`);
}

export function pythonVersion(name: string): string {
  return `python3 -c 'from importlib.metadata import version; print("${name}", version("${name}"))'`;
}

function npmVersion(name: string): string {
  return `jq -r '.name + " " + .version' ../node_modules/${name}/package.json`;
}

/** Recipes for the clients that `make e2e` installs. It runs them too. */
export const clientRecipes: readonly Recipe[] = [
  {
    name: 'aws-cli',
    page,
    headings: ['aws-cli'],
    needs: {},
    version: pythonVersion('awscli'),
    async run(terminal) {
      await makePhotos(terminal);
      await checkPresigned(terminal, await terminal.next());
      await terminal.shell('diff -r photos restored');
    },
  },
  {
    name: 'mc',
    page,
    headings: ['mc'],
    needs: { conda: { mc: 'minio-client' } },
    // The build of conda-forge knows only the version of its compiler.
    version: 'mc --version | sed -n 1,2p',
    async run(terminal) {
      await storesPhotos('diff -r photos restored')(terminal);
      await assert.rejects(terminal.shell('mc mb s3d/another'), { output: /Access Denied/ });
    },
  },
  {
    name: 'rclone',
    page,
    headings: ['rclone'],
    needs: { debian: ['rclone'] },
    version: 'rclone version | sed -n 1p',
    run: storesPhotos('diff -r photos restored'),
  },
  {
    name: 's3cmd',
    page: referencePage,
    headings: ['s3cmd'],
    needs: { debian: ['s3cmd'] },
    version: 's3cmd --version',
    run: storesPhotos('diff -r photos restored'),
  },
  {
    name: 'boto3',
    page,
    headings: ['boto3'],
    needs: {},
    version: pythonVersion('boto3'),
    async run(terminal) {
      await makePhotos(terminal);
      const url = await terminal.next();
      assert.match(url, /X-Amz-Algorithm=AWS4-HMAC-SHA256/);
      await checkPresigned(terminal, url);
      await terminal.shell('cmp photos/cat.jpg copy.jpg');
    },
  },
  {
    name: 'javascript',
    page,
    headings: ['AWS SDK for JavaScript'],
    needs: {},
    version: npmVersion('@aws-sdk/client-s3'),
    run: storesPhotos('cmp photos/cat.jpg copy.jpg'),
  },
  {
    name: 'minio-js',
    page: referencePage,
    headings: ['minio-js'],
    needs: {},
    version: npmVersion('minio'),
    run: storesPhotos('cmp photos/cat.jpg copy.jpg'),
  },
  {
    name: 'restic',
    page,
    headings: ['restic'],
    needs: { debian: ['restic'] },
    version: 'restic version',
    async run(terminal) {
      await makePhotos(terminal);
      await terminal.shell('echo "a password of the test" > restic-password');
      await terminal.next();
      await terminal.shell('diff -r photos restored/photos');
    },
  },
  {
    name: 'duckdb',
    page: referencePage,
    headings: ['DuckDB'],
    needs: {},
    version: pythonVersion('duckdb'),
    async run(terminal) {
      // `INSTALL httpfs` downloads nothing if the extension is installed.
      await terminal.shell(`python3 -c '
import duckdb, duckdb_extension_httpfs, pathlib
folder = pathlib.Path(duckdb_extension_httpfs.__file__).parent
duckdb.install_extension(str(next(folder.glob("extensions/*/httpfs.duckdb_extension"))))'`);
      // A progress bar comes first if the machine is busy.
      assert.match(await terminal.next(), /\(1000, 499500\)$/);
    },
  },
  {
    name: 'pyarrow',
    page: referencePage,
    headings: ['pyarrow'],
    needs: {},
    version: pythonVersion('pyarrow'),
    async run(terminal) {
      assert.equal(await terminal.next(), "{'id': [1, 2, 3]}");
    },
  },
  {
    name: 'registry',
    page: referencePage,
    headings: ['Container registry'],
    needs: { debian: ['docker-registry'] },
    version: 'docker-registry --version',
    async run(terminal) {
      const commands = await terminal.take();
      const api = 'http://127.0.0.1:5000/v2';
      const stop = await terminal.serve(commands, `curl -fs ${api}/`);
      await terminal.shell(`
        head -c 11M /dev/urandom > layer
        digest=sha256:$(sha256sum layer | cut -c -64)
        upload=$(curl -fsS -X POST -w '%header{location}' ${api}/team/image/blobs/uploads/)
        curl -fsS -T layer "$upload&digest=$digest"`);
      await stop();
      await terminal.serve(commands, `curl -fs ${api}/`);
      await terminal.shell(`curl -fsS ${api}/team/image/blobs/$digest | cmp - layer`);
    },
  },
];
