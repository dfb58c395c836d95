import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import type { Needs } from './programs.ts';
import type { Recipe } from './recipe.ts';
import type { Terminal } from './terminal.ts';

const page = 'docs/use/migrate.md';

const steps = ['Prepare', 'Switch', 'Finish'];

interface OldStore {
  readonly name: string;
  readonly heading: string;
  readonly conda: NonNullable<Needs['conda']>;
  readonly version: string;
  /** What the store has besides objects. The names are those in drivers/old_store.py. */
  readonly extras: readonly ('tags' | 'lifecycle' | 'policy' | 'cors')[];
  /** Starts a single node that accepts `OLD_KEY`, which may create buckets. */
  start(terminal: Terminal): Promise<void>;
}

const minio: OldStore = {
  name: 'minio',
  heading: 'MinIO',
  conda: { minio: 'minio-server' },
  version: 'minio --version | sed -n 1p',
  extras: ['tags', 'lifecycle', 'policy'],
  async start(terminal) {
    await terminal.serve(
      `MINIO_ROOT_USER=$OLD_KEY MINIO_ROOT_PASSWORD=$OLD_SECRET MINIO_BROWSER=off MINIO_UPDATE=off \\
        minio server --address 127.0.0.1:9000 data`,
      'curl -fs $OLD_URL/minio/health/cluster',
    );
  },
};

const garageConfig = `
metadata_dir = "meta"
data_dir = "data"
replication_factor = 1
rpc_bind_addr = "127.0.0.1:3901"
rpc_public_addr = "127.0.0.1:3901"
rpc_secret = "${'0123456789abcdef'.repeat(4)}"

[s3_api]
s3_region = "garage"
api_bind_addr = "127.0.0.1:3900"
`;

const garage: OldStore = {
  name: 'garage',
  heading: 'Garage',
  conda: { garage: 'garage' },
  version: 'garage --version | cut -d " " -f 1-2',
  extras: ['lifecycle', 'cors'],
  async start(terminal) {
    await writeFile(terminal.path('garage.toml'), garageConfig);
    await terminal.shell('GARAGE_CONFIG_FILE=garage.toml');
    await terminal.serve('garage server', 'garage status');
    await terminal.shell(`
      garage layout assign -z here -c 1G "$(garage node id -q | cut -d @ -f 1)"
      garage layout apply --version 1
      garage key import --yes "$OLD_KEY" "$OLD_SECRET"
      garage key allow --create-bucket "$OLD_KEY"`);
  },
};

const seaweedFs: OldStore = {
  name: 'seaweedfs',
  heading: 'SeaweedFS',
  conda: { weed: 'seaweedfs' },
  version: 'weed version | sed -n 1p',
  extras: ['tags', 'lifecycle', 'policy', 'cors'],
  async start(terminal) {
    await terminal.serve(
      `mkdir data
      AWS_ACCESS_KEY_ID=$OLD_KEY AWS_SECRET_ACCESS_KEY=$OLD_SECRET weed server -s3 -dir data -ip 127.0.0.1 \\
        -master.telemetry=false -master.volumeSizeLimitMB 100 -volume.max 30`,
      'curl -fs $OLD_URL/status',
    );
  },
};

/** Starts the old store, with a bucket name and a key that no other recipe has. */
async function start(terminal: Terminal, old: OldStore, bucket: string): Promise<void> {
  // Garage accepts only keys of this form.
  await terminal.shell(`
    BUCKET=${bucket}
    OLD_SECRET=$(head -c 32 /dev/urandom | sha256sum | cut -c -64)
    OLD_KEY=GK$(head -c 32 /dev/urandom | sha256sum | cut -c -24)`);
  await terminal.next();
  await old.start(terminal);
}

async function drive(terminal: Terminal, ...steps: string[]): Promise<void> {
  await terminal.shell(`python3 "$DRIVERS/old_store.py" ${steps.join(' ')}`);
}

function withSettings(old: OldStore): Recipe {
  return {
    name: `from-${old.name}`,
    page,
    headings: [old.heading, ...steps, 'Keys of Garage or SeaweedFS'],
    needs: { conda: old.conda },
    version: old.version,
    async run(terminal, store) {
      await start(terminal, old, `from-${old.name}`);
      await drive(terminal, 'create', 'fill', ...old.extras.map((name) => `set_${name}`));
      await terminal.next();
      await drive(terminal, 'change');
      await terminal.shell('APP_KEY=$OLD_KEY APP_SECRET=$OLD_SECRET');
      while (terminal.remaining.length > 0) await terminal.next();
      await store.restart();
      await drive(terminal, 'check_objects', 'check_old_key', ...old.extras.map((name) => `check_${name}`));
    },
  };
}

function withVersions(old: OldStore): Recipe {
  return {
    name: `versions-from-${old.name}`,
    page,
    headings: [old.heading, ...steps],
    needs: { conda: old.conda },
    version: old.version,
    async run(terminal) {
      await start(terminal, old, `versions-from-${old.name}`);
      await drive(terminal, 'create', 'versioning', 'fill', 'set_tags', 'change');
      while (terminal.remaining.length > 0) await terminal.next();
      await drive(terminal, 'check_objects', 'check_versions', 'check_tags');
    },
  };
}

/** Imports the users of MinIO, and asks both stores what each of them may do. */
const rightsFromMinio: Recipe = {
  name: 'rights-from-minio',
  page,
  headings: [minio.heading, 'Users of MinIO'],
  needs: { conda: { ...minio.conda, mc: 'minio-client' } },
  version: `${minio.version}; cat summary.txt`,
  async run(terminal, store) {
    await start(terminal, minio, 'docs');
    await terminal.shell('python3 "$DRIVERS/minio_rights.py" prepare');
    const [exporting, importing] = [await terminal.take(), await terminal.take()];
    await terminal.shell(`${exporting}\n${importing}`);
    // MinIO orders its lists differently in each export.
    const repeated = await terminal.shell(`${exporting}\n${importing}`);
    assert.match(repeated, /^0 created, 0 replaced, [1-9]\d* unchanged$/m);
    await store.restart();
    await terminal.shell('python3 "$DRIVERS/minio_rights.py" check');
  },
};

/** Moves a bucket with object lock. */
const locksFromMinio: Recipe = {
  ...withVersions(minio),
  name: 'locks-from-minio',
  async run(terminal) {
    await start(terminal, minio, 'locks-from-minio');
    await drive(terminal, 'create_locked');
    while (terminal.remaining.length > 0) await terminal.next();
    await drive(terminal, 'check_locks');
  },
};

export const migrationRecipes: readonly Recipe[] = [
  ...[minio, garage, seaweedFs].map(withSettings),
  ...[minio, seaweedFs].map(withVersions),
  rightsFromMinio,
  locksFromMinio,
];
