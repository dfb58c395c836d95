/** Licences that let anybody pass a package on with s3d, if its notice stays with it. */
const permissive = [
  '0BSD',
  'Apache-2.0',
  'BlueOak-1.0.0',
  'BSD-2-Clause',
  'BSD-3-Clause',
  'ISC',
  'MIT',
  'Unlicense',
];
/** Further licences for tools that users never receive. */
const forTools = ['MPL-2.0'];

/** Development dependencies that `build.ts` copies or bundles into `dist/`. */
export const builtIn: readonly string[] = ['@currentspace/http3', 'preact', 'rwebtransport'];

export interface Lockfile {
  readonly packages: Readonly<Record<string, { readonly license?: string; readonly dev?: boolean }>>;
}

/** Returns a line for each package whose licence is missing or not accepted. */
export function licenseProblems({ packages }: Lockfile): string[] {
  return Object.entries(packages).flatMap(([path, { license, dev }]) => {
    if (license === undefined) return [`${path} names no licence`];
    const isTool = dev === true && !builtIn.some((name) => path === `node_modules/${name}`);
    const accepted = isTool ? [...permissive, ...forTools] : permissive;
    const choices = license.replace(/^\((.*)\)$/, '$1').split(' OR ');
    const isAccepted = !license.includes(' AND ') && choices.some((choice) => accepted.includes(choice));
    return isAccepted
      ? []
      : [`${path} has the licence ${license}, which packaging/licenses.ts doesn't accept`];
  });
}
