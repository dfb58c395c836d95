/**
 * Loads modules from the assets of the executable, and from nowhere else. Each thread runs this file first.
 *
 * Node.js has a virtual file system for this purpose. But it is experimental, and would stand between s3d and its disks.
 */
import { isBuiltin, registerHooks } from 'node:module';
import { getAsset, getAssetKeys } from 'node:sea';
import { constants, runInThisContext } from 'node:vm';
import { loadAddon } from './addons.ts';

/** Runs the module with this URL as the program of this thread. */
export function run(program: string): void {
  const assets = new Set(getAssetKeys());
  registerHooks({
    resolve: (specifier, context, next) => {
      if (isBuiltin(specifier) || specifier.startsWith('data:')) return next(specifier, context);
      const url = /^(?:\.|file:)/.test(specifier)
        ? new URL(specifier, context.parentURL)
        : new URL(`file:///s3d/libraries/${specifier}/index.js`);
      if (assets.has(url.pathname)) return { url: url.href, format: 'module', shortCircuit: true };
      const code = context.conditions.includes('import') ? 'ERR_MODULE_NOT_FOUND' : 'MODULE_NOT_FOUND';
      throw Object.assign(new Error(`Cannot find module '${specifier}' in the executable`), { code });
    },
    load: (url, context, next) =>
      url.startsWith('file:')
        ? { format: 'module', source: getAsset(new URL(url).pathname, 'utf8'), shortCircuit: true }
        : next(url, context),
  });
  // The libraries call this in place of their own search for machine code; see ../libraries.ts.
  Object.assign(globalThis, { s3dLoadAddon: loadAddon });

  // A program whose promise nothing can settle any more has failed. Node.js has this exit code for it.
  const markUnsettled = (): void => void (process.exitCode = 13);
  process.once('beforeExit', markUnsettled);
  // The executable's own script can't import files.
  const options = {
    filename: '/s3d/loader.js',
    importModuleDynamically: constants.USE_MAIN_CONTEXT_DEFAULT_LOADER,
  };
  const running = runInThisContext(`import(${JSON.stringify(program)})`, options) as Promise<unknown>;
  // A failure is an unhandled rejection, which ends the thread.
  void running.then(() => process.off('beforeExit', markUnsettled));
}
