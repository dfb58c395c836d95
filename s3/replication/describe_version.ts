import type { DescribeVersionRequest } from '../../backend/requests/foreign.ts';
import { decodeQuestion, DESCRIBE_HEADER } from '../../backend/replication/protocol.ts';
import { isOtherSite } from '../access/paired_sites.ts';
import { authorize, signedOwner } from '../authorization.ts';
import type { Call } from '../exchange.ts';
import type { Reply } from '../http/reply.ts';
import { bucketRequest } from '../request/bucket_request.ts';

const versionActions = ['s3:ReplicateObject', 's3:GetObjectVersion'];
const objectActions = ['s3:GetObjectVersionTagging', 's3:GetObjectRetention', 's3:GetObjectLegalHold'];

/**
 * Answers the question about a version that another s3d sends with GetBucketVersioning.
 * @returns undefined for an ordinary request, and if this backend doesn't replicate
 * @throws S3Error AccessDenied; BackendError InvalidArgument, NoSuchBucket
 */
export async function describedVersion(call: Call): Promise<Reply | undefined> {
  const { backend } = call.services;
  const header = call.headers.get(DESCRIBE_HEADER);
  if (header === undefined || backend.describeVersion === undefined) return undefined;
  signedOwner(call);
  const question = decodeQuestion(header);
  const request = bucketRequest(call, 's3:GetBucketVersioning');
  await backend.headBucket(request);
  const subject = { key: question.key, versionId: question.versionId };
  const checks = [...versionActions, ...(question.wantsObject === true ? objectActions : [])].map((action) =>
    authorize(call, action, subject),
  );
  const asked: DescribeVersionRequest = {
    ...question,
    bucket: call.bucket,
    isFromSite: isOtherSite(call.caller),
    authorize: (bucket, object) => {
      for (const check of checks) check(bucket, object);
    },
  };
  let body = await backend.describeVersion(asked);
  // In this order, the settings that are checked are at least as new as the version.
  if (question.wantsObject === true && body.includes('"object":') && !(await mayShow(call)))
    body = await backend.describeVersion({ ...asked, wantsObject: false });
  const headers = { [DESCRIBE_HEADER]: '1', 'content-type': 'application/json', 'cache-control': 'no-store' };
  return { status: 200, headers, body };
}

/** The other site answers a read by its own settings, so it may do that only when it could also be sent the version. */
async function mayShow({ services, caller, bucket }: Call): Promise<boolean> {
  if (services.siteApi === undefined || caller.kind !== 'signed' || !isOtherSite(caller)) return true;
  const body = JSON.stringify({ bucket });
  const answer = await services.siteApi({
    name: 'admits',
    body,
    credential: caller.credential,
    client: undefined,
  });
  return 'json' in answer && answer.json.includes('"isAdmitted":true');
}
