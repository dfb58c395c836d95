import { homedir } from 'node:os';
import { join } from 'node:path';
import { hasCode } from '../../../base/system_errors.ts';
import { readIfPresent } from '../../../server/certificates/files.ts';
import type { Environment } from '../../cli/call.ts';
import { UsageError } from '../../../server/errors.ts';

const keyPair = ['aws_access_key_id', 'aws_secret_access_key'];

/** Returns the settings of a profile of aws-cli, from both of its files. Empty if there is no such profile. */
export async function readProfile(name: string, env: Environment): Promise<ReadonlyMap<string, string>> {
  const folder = join(env['HOME'] ?? homeOfUser(), '.aws');
  const [config, credentials] = await Promise.all([
    readSections(env['AWS_CONFIG_FILE'] ?? join(folder, 'config'), [
      ...(name === 'default' ? [name] : []),
      `profile ${name}`,
    ]),
    readSections(env['AWS_SHARED_CREDENTIALS_FILE'] ?? join(folder, 'credentials'), [name]),
  ]);
  return new Map([...config, ...credentials]);
}

/** In a container, a user may have an ID that the system doesn't know, and so no home. */
function homeOfUser(): string {
  try {
    return homedir();
  } catch (error) {
    if (!hasCode(error, 'ERR_SYSTEM_ERROR')) throw error;
    return '/';
  }
}

/** Comments may be in any encoding. A secret in another one would only show as a wrong signature. */
async function readSections(file: string, titles: readonly string[]): Promise<[string, string][]> {
  const text = (await readIfPresent(file)) ?? '';
  const entries = titles.flatMap((title) => section(text, title));
  const [unreadable] =
    entries.find(([key, value]) => keyPair.includes(key) && value.includes('\uFFFD')) ?? [];
  if (unreadable !== undefined)
    throw new UsageError(`${file}: ${unreadable} is not UTF-8; save the file as UTF-8`);
  return entries;
}

/** Returns the keys of a section. Keys that are nested below another, such as those of `s3 =`, are left out. */
function section(text: string, title: string): [string, string][] {
  const entries: [string, string][] = [];
  let isInside = false;
  let isNested = false;
  for (const line of text.split('\n')) {
    const trimmed = line.trim();
    const at = trimmed.indexOf('=');
    if (trimmed.startsWith('[')) {
      isInside = trimmed.slice(1, trimmed.indexOf(']')).trim().split(/\s+/).join(' ') === title;
      isNested = false;
    } else if (isInside && at > 0 && !/^[#;]/.test(trimmed) && !(isNested && /^\s/.test(line))) {
      const value = trimmed.slice(at + 1).trim();
      isNested = value === '';
      entries.push([trimmed.slice(0, at).trim().toLowerCase(), value]);
    }
  }
  return entries;
}
