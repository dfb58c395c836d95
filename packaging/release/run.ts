/** `make release` builds all files of a release page in `artifacts/release`. */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { machineProblems } from '../image/stages.ts';
import { releaseSteps } from './files.ts';
import { removeRelease, writeRelease } from './folder.ts';

const root = join(import.meta.dirname, '../..');
const target = join(root, 'artifacts/release');

/** Commands that succeed if a tool is there, and what to do otherwise. */
const tools = [
  [['npm', '--version'], 'npm is missing; install it with Node.js'],
  [['helm', 'version'], "Helm is missing; put 'helm' on the PATH"],
  [
    ['dpkg-checkbuilddeps', 'packaging/deb/debian/control'],
    "the tools for the Debian package are missing; run 'apt-get install build-essential debhelper'",
  ],
] as const;

// Whatever happens next, nobody may take the files of an earlier build for the result of this one.
removeRelease(target);
const problems = [
  ...tools
    .filter(([[program, ...args]]) => spawnSync(program, args, { cwd: root }).status !== 0)
    .map(([, problem]) => problem),
  ...machineProblems(),
];
if (problems.length > 0) {
  process.stderr.write(`${problems.join('\n')}\n`);
  process.exitCode = 1;
} else {
  const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { version: string };
  await writeRelease(target, releaseSteps(version));
  process.stdout.write(`${target}:\n${readFileSync(join(target, 'SHA256SUMS'), 'utf8')}`);
}
