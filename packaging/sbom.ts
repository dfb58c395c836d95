/** `make sbom` checks the licences of all dependencies, and writes a CycloneDX list of those that users receive. An argument names the file. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { isalVersion } from './binary/isal.ts';
import { builtIn, licenseProblems, type Lockfile } from './licenses.ts';

interface Sbom {
  readonly metadata: { readonly component: { name: string; readonly 'bom-ref': string } };
  components: {
    readonly name: string;
    readonly 'bom-ref': string;
    readonly scope: string;
    readonly properties: readonly { readonly name: string }[];
  }[];
  dependencies: { readonly ref: string; readonly dependsOn: readonly string[] }[];
}

const file = process.argv[2] ?? 'artifacts/sbom.cdx.json';

function shippedPackages(): Sbom {
  const command = ['sbom', '--sbom-format=cyclonedx', '--sbom-type=application', '--package-lock-only'];
  const sbom = JSON.parse(execFileSync('npm', command, { encoding: 'utf8', maxBuffer: 2 ** 26 })) as Sbom;
  // npm takes the name of the checkout's folder.
  sbom.metadata.component.name = 's3d';
  sbom.components = sbom.components
    .map((one) => (builtIn.includes(one.name) ? { ...one, scope: 'required', properties: [] } : one))
    .filter(({ properties }) => !properties.some(({ name }) => name === 'cdx:npm:package:development'));
  const shipped = new Set([sbom.metadata.component, ...sbom.components].map((one) => one['bom-ref']));
  sbom.dependencies = sbom.dependencies
    .filter(({ ref }) => shipped.has(ref))
    .map(({ ref, dependsOn }) => ({ ref, dependsOn: dependsOn.filter((other) => shipped.has(other)) }));
  // The executable brings this library, which is no npm package.
  const isal = {
    type: 'library',
    name: 'isa-l',
    version: isalVersion,
    licenses: [{ license: { id: 'BSD-3-Clause' } }],
  };
  sbom.components.push({ ...isal, 'bom-ref': `isa-l@${isalVersion}`, scope: 'optional', properties: [] });
  return sbom;
}

const problems = licenseProblems(JSON.parse(readFileSync('package-lock.json', 'utf8')) as Lockfile);
if (problems.length > 0) {
  process.stderr.write(`${problems.join('\n')}\n`);
  process.exitCode = 1;
} else {
  const sbom = shippedPackages();
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, JSON.stringify(sbom, undefined, 2));
  process.stdout.write(`${file}: ${sbom.components.length} packages, all with permissive licences\n`);
}
