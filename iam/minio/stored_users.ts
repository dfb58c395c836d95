/** Reads the users that MinIO keeps on its disks, in the form of its export. */
import { z } from 'zod';
import { ownText } from '../../base/files/text_file.ts';
import { UserRefusedError } from '../store/user_refusals.ts';
import { checkExport, type MinioExport } from './archive.ts';
import { builtInPolicies } from '../../auth/policy/minio/documents.ts';

const folder = 'config/iam/';
const maxBytes = 64 * 1024 * 1024;

/** The objects in MinIO's system folder. */
export interface SystemObjects {
  list(prefix: string): AsyncIterable<string>;
  read(key: string): Promise<Uint8Array | undefined>;
}

const identity = z.object({
  credentials: z.object({
    secretKey: z.string(),
    status: z.string().default('on'),
    parentUser: z.string().optional(),
    sessionToken: z.string().optional(),
    name: z.string().optional(),
    description: z.string().optional(),
    expiration: z.string().optional(),
  }),
});
const claimsOfToken = z.looseObject({ sessionPolicy: z.string().optional() });
const mapping = z.object({ policy: z.string() });

type Kind = readonly [file: keyof MinioExport, key: RegExp, convert: (json: unknown) => unknown];

/** The keys of sessions, below `sts/`, are left behind: their tokens mean nothing here. */
const kinds: readonly Kind[] = [
  ['policies.json', /^policies\/(.+)\/policy\.json$/s, policyOf],
  ['users.json', /^users\/(.+)\/identity\.json$/s, userOf],
  ['groups.json', /^groups\/(.+)\/members\.json$/s, (json) => json],
  ['svcaccts.json', /^service-accounts\/(.+)\/identity\.json$/s, serviceAccountOf],
  ['user_mappings.json', /^policydb\/users\/(.+)\.json$/s, (json) => mapping.parse(json)],
  ['group_mappings.json', /^policydb\/groups\/(.+)\.json$/s, (json) => mapping.parse(json)],
  ['stsuser_mappings.json', /^policydb\/sts-users\/(.+)\.json$/s, (json) => mapping.parse(json)],
];

/**
 * All files must be whole, because each can take rights away.
 * @throws UserRefusedError InvalidArgument, TooLarge; and what `objects` throws
 */
export async function readStoredUsers(objects: SystemObjects): Promise<MinioExport> {
  const files = new Map(kinds.map(([file]) => [file, new Map<string, unknown>()]));
  let totalBytes = 0;
  for await (const key of objects.list(folder)) {
    for (const [file, pattern, convert] of kinds) {
      const name = pattern.exec(key.slice(folder.length))?.[1];
      if (name === undefined) continue;
      const bytes = await objects.read(key);
      if (bytes === undefined) throw refusal(`${JSON.stringify(key)} has vanished`);
      totalBytes += bytes.length;
      if (totalBytes > maxBytes)
        throw new UserRefusedError('TooLarge', "MinIO's users take more than 64 MiB");
      try {
        files.get(file)?.set(name, convert(JSON.parse(ownText(bytes))));
      } catch {
        // The parser's message can quote a secret.
        throw refusal(`${JSON.stringify(key)} is encrypted, or has an unknown form`);
      }
    }
  }
  const contents = Object.fromEntries([...files].map(([file, named]) => [file, Object.fromEntries(named)]));
  return withBuiltIn(checkExport(contents, refusal));
}

/** MinIO doesn't store the policies that it has from its start. */
function withBuiltIn(stored: MinioExport): MinioExport {
  const policies = new Map(stored['policies.json']);
  const attached = [
    ...stored['user_mappings.json'].values(),
    ...stored['group_mappings.json'].values(),
    ...stored['stsuser_mappings.json'].values(),
  ];
  for (const name of attached.flat()) {
    if (!policies.has(name) && builtInPolicies.has(name)) policies.set(name, builtInPolicies.get(name));
  }
  return { ...stored, 'policies.json': policies };
}

/** Early releases stored the bare document. */
function policyOf(json: unknown): unknown {
  return z.looseObject({ Policy: z.unknown().optional() }).parse(json).Policy ?? json;
}

function userOf(json: unknown): unknown {
  const { secretKey, status } = identity.parse(json).credentials;
  return { secretKey, status: status === 'on' ? 'enabled' : status };
}

/** The key's own policy is a claim of its token. Who could forge that could also write any other file here. */
function serviceAccountOf(json: unknown): unknown {
  const { parentUser: parent, sessionToken, ...fields } = identity.parse(json).credentials;
  const claims = claimsOfToken.parse(fromBase64(sessionToken?.split('.')[1] ?? ''));
  const sessionPolicy = claims.sessionPolicy === undefined ? undefined : fromBase64(claims.sessionPolicy);
  return { ...fields, parent, claims, sessionPolicy };
}

function fromBase64(text: string): unknown {
  return JSON.parse(ownText(Buffer.from(text, 'base64')));
}

function refusal(problem: string): UserRefusedError {
  return new UserRefusedError('InvalidArgument', `MinIO's users can't be read: ${problem}`);
}
