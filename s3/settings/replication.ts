import type { Bucket } from '../../backend/backend.ts';
import { hasOwnRight } from '../authorization.ts';
import { S3Error } from '../errors.ts';
import type { Call } from '../exchange.ts';
import { readReplicationConfiguration } from '../replication/read_configuration.ts';
import { remoteArn } from '../replication/write_configuration.ts';

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketReplication.html */
export function readBucketReplication(xml: Uint8Array, call: Call): (bucket: Bucket) => string {
  const configuration = readReplicationConfiguration(xml);
  const arn = remoteArn(configuration.remote);
  if (!mayUseRemote(call, arn)) {
    throw new S3Error(
      'AccessDenied',
      `Only administrators, and users of their account with iam:PassRole on ${arn}, may use this remote.`,
    );
  }
  return ({ settings }) => {
    if (settings.get('versioning') !== 'Enabled') {
      throw new S3Error(
        'InvalidRequest',
        "Versioning must be 'Enabled' on the bucket to apply a replication configuration.",
      );
    }
    return JSON.stringify(configuration);
  };
}

/**
 * Rules write wherever the remote's key can. As in AWS, `iam:PassRole` doesn't cross accounts: a tenant who manages the
 * users of its own account could grant it to itself.
 */
function mayUseRemote(call: Call, arn: string): boolean {
  if (call.caller.kind === 'anonymous') return false;
  const { admin, accountId } = call.caller.credential;
  return (admin || call.services.adminAccounts.includes(accountId)) && hasOwnRight(call, 'iam:PassRole', arn);
}
