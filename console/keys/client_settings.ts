/** Settings to paste into S3 clients. Each value is quoted for the language of its text. */
import { shellQuote as quoted } from '../../base/text/shell_quote.ts';
import { encodePath } from '../api/url_path.ts';

export const authorityFile = 's3d-ca.pem';
/** The names that the gateway's short form of a policy uses. */
export type Access = 'read' | 'upload' | 'write';

export interface Connection {
  readonly endpoint: string;
  readonly region: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly needsAuthority: boolean;
  readonly bucket: string;
  /** Empty, or it ends with a slash. */
  readonly prefix: string;
  readonly access: Access;
}

export interface ClientSettings {
  readonly client: string;
  readonly hint: string;
  /** Absent if the client can't work with this key. */
  readonly text?: string;
  readonly warning?: string | undefined;
}

const testFile = 's3d-test.txt';
const authorityPath = `"$PWD/${authorityFile}"`;

function lines(...all: readonly (string | false)[]): string {
  return `${all.filter((line) => line !== false).join('\n')}\n`;
}

export function settingsOf(connection: Connection): ClientSettings[] {
  const forShell = [awsCli, rclone, restic].map((of) => of(connection));
  // A terminal takes such a character for a key, such as Ctrl+C, which ends the quotes.
  const hint = 'The name of this folder has control characters, which are not safe to paste into a shell.';
  const isSafe = !/\p{Cc}/u.test(connection.prefix);
  return [...(isSafe ? forShell : forShell.map(({ client }) => ({ client, hint }))), boto3(connection)];
}

function exportedKey({ accessKeyId, secretAccessKey, region }: Connection): string[] {
  return [
    `export AWS_ACCESS_KEY_ID=${quoted(accessKeyId)}`,
    `export AWS_SECRET_ACCESS_KEY=${quoted(secretAccessKey)}`,
    `export AWS_DEFAULT_REGION=${quoted(region)}`,
  ];
}

function awsCli(connection: Connection): ClientSettings {
  const { endpoint, needsAuthority, bucket, prefix, access } = connection;
  const folder = `s3://${bucket}/${prefix}`;
  // Old versions ignore the variable, and would send the request to AWS.
  const aws = 'aws --endpoint-url "$AWS_ENDPOINT_URL" s3';
  return {
    client: 'aws-cli',
    hint: 'Paste this into a shell. With an address of your own, aws-cli uses path style by itself.',
    text: lines(
      ...exportedKey(connection),
      `export AWS_ENDPOINT_URL=${quoted(endpoint)}`,
      needsAuthority && `export AWS_CA_BUNDLE=${authorityPath}`,
      access === 'upload'
        ? `echo hello | ${aws} cp - ${quoted(folder + testFile)}`
        : `${aws} ls ${quoted(folder)}`,
    ),
    warning:
      access === 'upload' ? 'This key can use "cp". For "sync" and "ls", it needs to read too.' : undefined,
  };
}

/** Returns a hint for clients that treat a prefix as a path, and would clean it. */
function pathProblem({ prefix }: Connection): string | undefined {
  const hasOddPart = prefix
    .split('/')
    .slice(0, -1)
    .some((part) => /^\.{0,2}$/.test(part));
  return hasOddPart ? 'This client can\'t use a prefix that has "//", "." or ".." as a part.' : undefined;
}

function rclone(connection: Connection): ClientSettings {
  const { endpoint, region, accessKeyId, secretAccessKey, needsAuthority, bucket, prefix, access } =
    connection;
  const problem = pathProblem(connection);
  if (problem !== undefined) return { client: 'rclone', hint: problem };
  // A remote of the same name would be replaced, so each key has its own.
  const remote = `s3d-${accessKeyId.slice(-4).toLowerCase()}`;
  const folder = `${remote}:${bucket}/${prefix}`;
  const isBlind = access === 'upload';
  return {
    client: 'rclone',
    hint: `Paste this into a shell. It adds the remote "${remote}" to rclone's config.`,
    text: lines(
      'unset AWS_CA_BUNDLE',
      needsAuthority && `export RCLONE_CA_CERT=${authorityPath}`,
      `rclone config create ${quoted(remote)} s3 provider=Other \\`,
      `  endpoint=${quoted(endpoint)} region=${quoted(region)} \\`,
      `  access_key_id=${quoted(accessKeyId)} \\`,
      `  secret_access_key=${quoted(secretAccessKey)} \\`,
      `  force_path_style=true no_check_bucket=true${isBlind ? ' no_head=true' : ''} > /dev/null`,
      isBlind && `[ -e ${testFile} ] || echo hello > ${testFile}`,
      isBlind ? `rclone copy --no-check-dest ${testFile} ${quoted(folder)}` : `rclone lsf ${quoted(folder)}`,
    ),
    warning: isBlind
      ? 'This key can use "copy --no-check-dest". For "sync", it needs to read too.'
      : undefined,
  };
}

function restic(connection: Connection): ClientSettings {
  const { endpoint, needsAuthority, bucket, prefix, access } = connection;
  const problem =
    access === 'upload'
      ? 'restic also reads, lists and deletes while it backs up. Make a key that may read and write.'
      : pathProblem(connection);
  if (problem !== undefined) return { client: 'restic', hint: problem };
  // restic reads this as a URL, in which ? and # would end the path.
  const path = encodePath(`${bucket}/${prefix}restic`);
  const command = `restic -o s3.bucket-lookup=path${needsAuthority ? ` --cacert ${authorityPath}` : ''}`;
  return {
    client: 'restic',
    hint: "Paste this into a shell. restic asks for a password of its own; without it, the backups can't be read.",
    text: lines(
      ...exportedKey(connection),
      `export RESTIC_REPOSITORY=${quoted(`s3:${endpoint}/${path}`)}`,
      access === 'read' ? `${command} --no-lock snapshots` : `${command} init`,
    ),
    warning:
      access === 'read'
        ? 'With this key, restic can only list and restore, with "--no-lock". A backup needs to read and write.'
        : prefix === ''
          ? undefined
          : 'For "init", restic 0.14 (as in Debian 12) needs to list the whole bucket. Use a newer restic, or a key for the whole bucket for that one command.',
  };
}

function boto3(connection: Connection): ClientSettings {
  const { endpoint, region, accessKeyId, secretAccessKey, needsAuthority, bucket, prefix, access } =
    connection;
  // A string of JSON is also one of Python.
  const text = (value: string): string => JSON.stringify(value);
  return {
    client: 'boto3',
    hint: 'Save this as a Python file, and keep it private.',
    text: lines(
      'import boto3',
      'from botocore.config import Config',
      '',
      's3 = boto3.client(',
      '    "s3",',
      `    endpoint_url=${text(endpoint)},`,
      `    region_name=${text(region)},`,
      `    aws_access_key_id=${text(accessKeyId)},`,
      `    aws_secret_access_key=${text(secretAccessKey)},`,
      needsAuthority && `    verify=${text(authorityFile)},`,
      '    config=Config(signature_version="s3v4", s3={"addressing_style": "path"}),',
      ')',
      `bucket, prefix = ${text(bucket)}, ${text(prefix)}`,
      ...(access === 'upload'
        ? [`s3.put_object(Bucket=bucket, Key=prefix + ${text(testFile)}, Body=b"hello")`]
        : [
            'for one in s3.list_objects_v2(Bucket=bucket, Prefix=prefix).get("Contents", []):',
            '    print(one["Key"])',
          ]),
    ),
  };
}
