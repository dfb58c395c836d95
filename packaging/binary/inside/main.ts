/** The script that the single executable runs at its start. */
import { basename } from 'node:path';
import { actAsNode } from './as_node.ts';
import { run } from './loader.ts';
import { applySettings } from './settings.ts';

if (basename(process.argv0) === 'node') {
  actAsNode(process.argv.slice(2));
} else {
  applySettings();
  if (basename(process.argv0) === 'minio') process.env['S3D_INVOKED_AS'] = 'minio';
  else delete process.env['S3D_INVOKED_AS'];
  run('file:///s3d/dist/program/s3d.js', preloads(process.env['NODE_OPTIONS'] ?? ''));
}

/** Returns the modules of `--import`, an option that Node.js overlooks on the main thread of such an executable. */
function preloads(options: string): string[] {
  const matches = options.matchAll(/(?:^| )--import[= ] *(?:"([^"]*)"|([^ "]+))/g);
  return [...matches].map(([, quoted, bare]) => quoted ?? bare ?? '');
}
