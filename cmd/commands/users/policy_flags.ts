import type { Policy } from '../../../admin/users/api.ts';
import { PolicyError } from '../../../auth/errors.ts';
import { prefixPolicy } from '../../../auth/policy/prefix_policy.ts';
import { whereJsonFails } from '../../../base/text/json_mistake.ts';
import { repeatedName } from '../../../base/text/repeated_name.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { AdminClient } from '../client/admin_client.ts';
import { readLimitedFile, textOfFile } from './files.ts';

const filePrefix = 'file://';

/** Reads `-policy`, or `-bucket`, `-prefix` and `-access`, as fields of a request. The gateway checks their content. */
export async function policyFields(call: Call): Promise<{ policy?: Policy; document?: string }> {
  const flag = call.text('policy');
  if (['bucket', 'prefix', 'access'].some((name) => call.text(name) !== undefined)) {
    if (flag !== undefined) throw call.mistake("-policy can't be combined with -bucket, -prefix and -access");
    const document = documentForPrefix(call);
    await warnOfMissingBucket(call, call.text('bucket') ?? '');
    return { document };
  }
  if (flag === undefined) return {};
  const file = flag.startsWith(filePrefix) ? flag.slice(filePrefix.length) : undefined;
  const text =
    file === undefined
      ? flag
      : textOfFile(await readLimitedFile(file, { maxMiB: 1, advice: 'a policy is much smaller' }), file);
  let policy: unknown;
  try {
    policy = JSON.parse(text);
  } catch {
    const place = file !== undefined || /[{[]/.test(text) ? `; it has a mistake${whereJsonFails(text)}` : '';
    throw call.mistake(
      `-policy expects JSON, such as [{"bucket":"*","actions":["s3:*"]}], or file://PATH${place}`,
    );
  }
  const repeated = repeatedName(text);
  if (repeated !== undefined) throw call.mistake(`-policy has the field '${repeated}' twice in one object`);
  const isDocument =
    typeof policy === 'object' && policy !== null && !Array.isArray(policy) && !('bucket' in policy);
  return isDocument ? { document: text } : { policy: policy as Policy };
}

function documentForPrefix(call: Call): string {
  const [bucket, prefix, access] = [call.text('bucket'), call.text('prefix'), call.text('access')];
  if (bucket === undefined) throw call.mistake('-prefix and -access need -bucket');
  if (access !== 'read' && access !== 'write')
    throw call.mistake('-bucket needs -access read or -access write');
  // An unset variable of a script must not open the whole bucket.
  if (prefix === '') throw call.mistake('-prefix is empty; leave it out to give access to the whole bucket');
  try {
    return prefixPolicy({ bucket, prefix, access });
  } catch (error) {
    throw error instanceof PolicyError ? call.mistake(error.message) : error;
  }
}

async function warnOfMissingBucket(call: Call, bucket: string): Promise<void> {
  const client = await AdminClient.open(call);
  try {
    await client.call('GET /buckets/{bucket}/quota', { path: { bucket } });
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    // Any other failure either doesn't concern the command, or is reported by its own request.
    if (error.kind === 'not_found')
      call.output.warn(`there is no bucket '${bucket}' yet; check the name, or create it`);
  }
}
