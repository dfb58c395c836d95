/** Runs an OIDC provider and slapd in the recipe's network, and leaves a token of `ann` and one of `eve` in its folder. */
import { spawn } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { OidcProvider } from '../../harness/oidc_provider.ts';

const [command = '', ...args] = process.argv.slice(2);
spawn(command, [...args, '-h', 'ldaps://127.0.0.1:6636'], { stdio: 'inherit' });
const provider = await OidcProvider.start({ port: 8080, path: '/realms/staff' });
await writeFile('token-of-eve', await provider.token({ sub: 'eve', groups: ['canteen'] }));
await writeFile('token', `${await provider.token({ groups: ['analysts'] })}\n`);
