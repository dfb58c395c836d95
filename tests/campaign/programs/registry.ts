import { createHash, randomBytes } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { runCommand } from '../../e2e/clients/command.ts';
import { Registry } from '../../e2e/clients/registry.ts';
import { testRegion } from '../../harness/test_config.ts';
import { Violation } from '../operators/violation.ts';
import type { Program, Workplace } from './program.ts';

const name = 'team/app';
const keptImages = 5;
const MiB = 1024 ** 2;
const manifestType = 'application/vnd.docker.distribution.manifest.v2+json';

interface Blob {
  readonly digest: string;
  readonly content: Buffer;
}

interface Image {
  readonly manifest: { readonly mediaType: string };
  /** The blobs that no other image has. */
  readonly own: readonly Blob[];
}

/** Pushes and pulls images that share a base layer, deletes the oldest, and runs the registry's garbage collection. */
export async function startRegistry(place: Workplace): Promise<Program> {
  const { store, bucket, random } = place;
  const registry = await Registry.start(store.endpoint, bucket);
  // A signal ends the campaign without disposing of anything.
  process.once('exit', () => void registry.stop());
  const base = blobOf(randomBytes(16 * MiB));
  const images = new Map<number, Image>();

  async function pull(number: number): Promise<void> {
    const { manifest, own = [] } = images.get(number) ?? {};
    if (!isDeepStrictEqual(await registry.pullManifest(name, `v${number}`, manifestType), manifest))
      throw new Violation(`the manifest of v${number} has changed`);
    for (const { digest } of [base, ...own]) {
      if (blobOf(await registry.pullBlob(name, digest)).digest !== digest)
        throw new Violation(`the blob ${digest} of v${number} has other content`);
    }
  }

  async function remove({ manifest, own }: Image): Promise<void> {
    // The garbage collection of version 2.8 would leave the repository's links to the blobs for ever.
    const paths = own.map(({ digest }) => `blobs/${digest}`);
    for (const path of [`manifests/${blobOf(Buffer.from(JSON.stringify(manifest))).digest}`, ...paths]) {
      const answer = await fetch(`${registry.url}/v2/${name}/${path}`, { method: 'DELETE' });
      const text = await answer.text();
      // An earlier attempt may have deleted it.
      if (answer.status !== 202 && answer.status !== 404)
        throw new Error(`DELETE ${path}: ${answer.status} ${text}`);
    }
  }

  return {
    paceMs: 15_000,
    async step(step) {
      if (step === 0) await registry.pushBlob(name, base);
      const image = images.get(step) ?? imageOf(base, blobOf(randomBytes(random.between(MiB, 12 * MiB))));
      images.set(step, image);
      for (const blob of image.own) await registry.pushBlob(name, blob);
      await registry.pushManifest(name, `v${step}`, image.manifest);
      await pull(step);
      const oldest = images.get(step - keptImages);
      if (oldest !== undefined) await remove(oldest);
      images.delete(step - keptImages);
      await collectGarbage(place);
    },
    async check() {
      for (const number of images.keys()) await pull(number);
      return `${images.size} images are pulled with the right digests`;
    },
    [Symbol.asyncDispose]: () => registry.stop(),
  };
}

function blobOf(content: Buffer): Blob {
  return { digest: `sha256:${createHash('sha256').update(content).digest('hex')}`, content };
}

function imageOf(base: Blob, layer: Blob): Image {
  const rootfs = { type: 'layers', diff_ids: [base.digest, layer.digest] };
  const config = blobOf(Buffer.from(JSON.stringify({ architecture: 'amd64', os: 'linux', rootfs })));
  const entry = (type: string, { digest, content }: Blob): object => ({
    mediaType: `application/vnd.docker.${type}`,
    size: content.length,
    digest,
  });
  const manifest = {
    schemaVersion: 2,
    mediaType: manifestType,
    config: entry('container.image.v1+json', config),
    layers: [base, layer].map((blob) => entry('image.rootfs.diff.tar.gzip', blob)),
  };
  return { manifest, own: [layer, config] };
}

/** It must not run during a push. */
async function collectGarbage({ store, bucket, folder }: Workplace): Promise<void> {
  const { url, caFile, keys } = store.endpoint;
  const access = { accesskey: keys.accessKeyId, secretkey: keys.secretAccessKey };
  const s3 = { ...access, region: testRegion, regionendpoint: url, bucket };
  const config = join(folder, 'config.yml');
  await writeFile(config, JSON.stringify({ version: '0.1', storage: { s3 } }));
  await runCommand('docker-registry', {
    args: ['garbage-collect', config],
    env: {
      PATH: process.env['PATH'] ?? '',
      HOME: folder,
      SSL_CERT_FILE: caFile,
      AWS_EC2_METADATA_DISABLED: 'true',
    },
  });
}
