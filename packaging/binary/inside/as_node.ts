/** The image's `node` is a link to the executable, because a second Node.js would double the image's size. */
import { builtinModules, createRequire, runMain } from 'node:module';
import { resolve } from 'node:path';
import { constants, runInThisContext } from 'node:vm';

/** Does what Node.js does with `-e CODE`, `-p CODE`, `--version` or a script. It refuses all other options. */
export function actAsNode([first = '-', ...rest]: readonly string[]): void {
  const prints = first === '-p' || first === '--print';
  const [code, ...args] = rest;
  if (first === '-v' || first === '--version') {
    process.stdout.write(`${process.version}\n`);
  } else if ((prints || first === '-e' || first === '--eval') && code !== undefined) {
    process.argv = [process.execPath, ...(args[0] === '--' ? args.slice(1) : args)];
    const value = evaluate(code);
    // oxlint-disable-next-line no-console -- Node.js prints values in this way.
    if (prints) console.log(value);
  } else if (!first.startsWith('-')) {
    process.argv = [process.execPath, resolve(first), ...rest];
    runMain(resolve(first));
  } else {
    process.stderr.write(
      "node: this is s3d's own Node.js, which takes only -e CODE, -p CODE, --version or a script\n",
    );
    // The exit code of Node.js for a wrong argument.
    process.exitCode = 9;
  }
}

function evaluate(code: string): unknown {
  const filename = resolve('[eval]');
  const require = createRequire(filename);
  for (const name of builtinModules.filter(
    (each) => /^[a-z]\w*$/.test(each) && each !== 'process' && each !== 'console',
  ))
    Object.defineProperty(globalThis, name, {
      configurable: true,
      get: (): unknown => require(name),
      set: (value: unknown) => Object.defineProperty(globalThis, name, { value, writable: true }),
    });
  Object.assign(globalThis, { require });
  return runInThisContext(code, {
    filename,
    importModuleDynamically: constants.USE_MAIN_CONTEXT_DEFAULT_LOADER,
  });
}
