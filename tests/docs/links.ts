/** Prints the broken references of the checkout. `make docs-check` and manual.integration.test.ts do the same check. */
import { findAllBroken, readRepository } from './repository.ts';

const broken = findAllBroken(readRepository('.'));
for (const line of broken) process.stdout.write(`${line}\n`);
process.exitCode = broken.length === 0 ? 0 : 1;
