/** The script that the single executable runs at its start. */
import { basename } from 'node:path';
import { actAsNode } from './as_node.ts';
import { run } from './loader.ts';
import { applySettings } from './settings.ts';

if (basename(process.argv0) === 'node') {
  actAsNode(process.argv.slice(2));
} else {
  applySettings();
  run('file:///s3d/dist/program/s3d.js');
}
