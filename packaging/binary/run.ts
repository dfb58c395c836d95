/** `make binary` runs this to write the single executable. */
import { parseArgs } from 'node:util';
import { buildBinary } from './build.ts';
import { canFetchIsal } from './isal.ts';
import { architectures } from './machine_code.ts';

const { values, positionals } = parseArgs({
  options: {
    arch: { type: 'string', default: process.arch },
    licenses: { type: 'string' },
    'without-isal': { type: 'boolean' },
  },
  allowPositionals: true,
});
const [file, ...rest] = positionals;
const arch = architectures.find((each) => each === values.arch);
if (file === undefined || rest.length > 0 || arch === undefined) {
  process.stderr.write(
    'usage: node packaging/binary/run.ts [--arch x64|arm64] [--licenses FILE] [--without-isal] FILE\n',
  );
  process.exitCode = 64;
} else {
  const withIsal = values['without-isal'] !== true && canFetchIsal();
  if (values['without-isal'] !== true && !withIsal)
    process.stderr.write(
      "micromamba isn't on the PATH, so the executable brings no ISA-L, and uses the system's\n",
    );
  await buildBinary({ arch, file, licenses: values.licenses, withIsal });
}
