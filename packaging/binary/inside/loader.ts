/**
 * Loads the program's modules from the assets of the executable, and from nowhere else. Each thread runs this file first.
 *
 * Node.js has a virtual file system for this purpose. But it is experimental, and would stand between s3d and its disks.
 */
import { isBuiltin, registerHooks } from 'node:module';
import { getAsset, getAssetKeys } from 'node:sea';
import { constants, runInThisContext } from 'node:vm';
import { loadAddon, openAddon } from './addons.ts';

/**
 * Runs the module with this URL as the program of this thread.
 * @param preloads modules outside the executable to import first
 */
export function run(program: string, preloads: readonly string[] = []): void {
  registerAssets();
  // The libraries call this in place of their own search for machine code; see ../libraries.ts.
  Object.assign(globalThis, { s3dLoadAddon: loadAddon, s3dOpenAddon: openAddon });

  // A program whose promise nothing can settle any more has failed. Node.js has this exit code for it.
  const markUnsettled = (): void => void (process.exitCode = 13);
  process.once('beforeExit', markUnsettled);
  // A failure is an unhandled rejection, which ends the thread.
  void (async () => {
    for (const preload of preloads) await importAs(`${process.cwd()}/[preload]`, preload);
    await importAs('/s3d/loader.js', program);
    process.off('beforeExit', markUnsettled);
  })();
}

/** Imports a module as the file would. The executable's own script can't import files. */
async function importAs(filename: string, specifier: string): Promise<void> {
  const importModuleDynamically = constants.USE_MAIN_CONTEXT_DEFAULT_LOADER;
  await runInThisContext(`import(${JSON.stringify(specifier)})`, { filename, importModuleDynamically });
}

function registerAssets(): void {
  const urls = new Set(getAssetKeys().map((path) => `file://${path}`));
  registerHooks({
    resolve: (specifier, context, next) => {
      const { parentURL = '', conditions } = context;
      if (!urls.has(parentURL) || isBuiltin(specifier)) return next(specifier, context);
      const path = /^(?:\.|file:)/.test(specifier) ? specifier : `/s3d/libraries/${specifier}/index.js`;
      const url = new URL(path, parentURL).href;
      if (urls.has(url)) return { url, format: 'module', shortCircuit: true };
      const code = conditions.includes('import') ? 'ERR_MODULE_NOT_FOUND' : 'MODULE_NOT_FOUND';
      throw Object.assign(new Error(`Cannot find module '${specifier}' in the executable`), { code });
    },
    load: (url, context, next) =>
      urls.has(url)
        ? { format: 'module', source: getAsset(new URL(url).pathname, 'utf8'), shortCircuit: true }
        : next(url, context),
  });
}
