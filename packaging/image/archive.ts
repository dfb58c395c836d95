import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import type { Settings } from './dockerfile.ts';

interface Descriptor {
  readonly mediaType: string;
  readonly digest: string;
  readonly size: number;
}

interface Image {
  readonly root: string;
  readonly settings: Settings;
  /** Such as `s3d:1.2.3`. */
  readonly names: readonly string[];
}

/** Podman ignores the health check of an image with OCI's own media types. An OCI layout may hold Docker's, too. */
const mediaTypes = {
  manifest: 'application/vnd.docker.distribution.manifest.v2+json',
  config: 'application/vnd.docker.container.image.v1+json',
  layer: 'application/vnd.docker.image.rootfs.diff.tar.gzip',
};

/**
 * Writes an image of one layer as a tar file with an OCI image layout.
 * @param options.folder an empty folder for intermediate files
 */
export function writeArchive(
  { root, settings, names }: Image,
  { file, folder }: { readonly file: string; readonly folder: string },
): void {
  const seconds = Number(process.env['SOURCE_DATE_EPOCH'] ?? Math.floor(Date.now() / 1000));
  const tarOptions = ['--create', '--sort=name', '--numeric-owner', `--mtime=@${seconds}`];
  const pathOf = ({ digest }: Descriptor): string => `blobs/${digest.replace(':', '/')}`;
  const addBlob = (mediaType: string, content: Buffer | string): Descriptor => {
    const descriptor = { mediaType, digest: digestOf(content), size: Buffer.byteLength(content) };
    writeFileSync(join(folder, pathOf(descriptor)), content);
    return descriptor;
  };
  mkdirSync(join(folder, 'blobs/sha256'), { recursive: true });

  const files = execFileSync('tar', [...tarOptions, '.'], { cwd: root, maxBuffer: 2 ** 30 });
  const layer = addBlob(mediaTypes.layer, gzipSync(files));
  const created = new Date(seconds * 1000).toISOString();
  const config = addBlob(
    mediaTypes.config,
    JSON.stringify({
      created,
      architecture: process.arch === 'x64' ? 'amd64' : process.arch,
      os: 'linux',
      config: settings,
      rootfs: { type: 'layers', diff_ids: [digestOf(files)] },
      history: [{ created, created_by: 'make image' }],
    }),
  );
  const manifest = addBlob(
    mediaTypes.manifest,
    JSON.stringify({ schemaVersion: 2, mediaType: mediaTypes.manifest, config, layers: [layer] }),
  );
  // containerd stores names as they are, and the kubelet looks for the long form of a short name.
  const manifests = names
    .map((name) => `docker.io/library/${name}`)
    .map((name) => ({
      ...manifest,
      annotations: { 'io.containerd.image.name': name, 'org.opencontainers.image.ref.name': name },
    }));
  const documents = {
    'oci-layout': { imageLayoutVersion: '1.0.0' },
    'index.json': { schemaVersion: 2, manifests },
    // Docker's classic image store reads only this file.
    'manifest.json': [{ Config: pathOf(config), RepoTags: names, Layers: [pathOf(layer)] }],
  };
  for (const [path, document] of Object.entries(documents))
    writeFileSync(join(folder, path), JSON.stringify(document));
  execFileSync('tar', [
    ...tarOptions,
    '--file',
    file,
    '--directory',
    folder,
    ...Object.keys(documents),
    'blobs',
  ]);
}

function digestOf(content: Buffer | string): string {
  return `sha256:${createHash('sha256').update(content).digest('hex')}`;
}
