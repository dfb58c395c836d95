import { RemoteError, type Remotes } from '../../backend/remotes/remote.ts';
import type { RemoteTest } from './shapes.ts';

/** Advice by the message of an error. The first row that fits wins. */
const adviceTable: readonly (readonly [RegExp, string])[] = [
  [/\(InvalidAccessKeyId\)/, "the remote doesn't know this access key"],
  [/\(SignatureDoesNotMatch\)/, 'the secret is wrong, or a proxy before the remote changes the Host header'],
  [/\(RequestTimeTooSkewed\)/, 'the clocks of the two stores differ too much; synchronize them'],
  [/list of buckets.{0,1100}\(AccessDenied\)/, 'the key may not list all buckets; test one by its name'],
  [/\(AccessDenied\)/, 'give the key the permission s3:ListBucket at the remote'],
  [/\(NoSuchBucket\)/, 'create the bucket at the remote, or check its name'],
  [/ALTNAME/, "use a host name in the endpoint that the remote's certificate has"],
  [
    /certificate (?:has expired|is not yet valid)/,
    "renew the remote's certificate, or correct this host's clock",
  ],
  [/certificate/, "give the CA that issued the remote's certificate (in a command: -ca FILE)"],
  [/EPROTO|wrong version number/, "the remote doesn't speak TLS on this port; try http://"],
  [/ENOTFOUND|EAI_AGAIN/, "the gateway can't resolve the endpoint's host name"],
  [/ECONNREFUSED/, 'nothing listens at the endpoint; check its port, and that the remote runs'],
  [/socket hang up|ECONNRESET|\(status 400\)/, 'the remote may expect https:// on this port'],
  [/no complete answer/, 'check the network and firewalls between the gateways and the remote'],
  [/\(status 30\d\)|Redirect\)/, "redirects aren't followed; use their target as the endpoint"],
  [
    /invalid answer|API port|\(status 40\d\)/,
    "the endpoint isn't an S3 API; it may be the port of a web console",
  ],
];

/** Reads from a remote, and explains a failure. `region` is the one that the remote asks for instead of ours. */
export async function probeRemote(
  remotes: Remotes,
  { remote, bucket }: { readonly remote: string; readonly bucket?: string | undefined },
): Promise<{ readonly test: RemoteTest; readonly region?: string | undefined }> {
  let buckets: string[] = [];
  try {
    if (bucket === undefined) buckets = await remotes.listBuckets(remote);
    // Most stores check the region only in calls on a bucket, and before they look for that bucket.
    const tried = await remotes.bucket(
      { remote, bucket: bucket ?? buckets[0] ?? 's3d-test' },
      { isUrgent: true },
    );
    await tried.listObjects({ maxKeys: 1 }).catch((error: unknown) => {
      // The key needs no rights to a bucket that nobody named, and at AWS that bucket may be in another region.
      const isAboutBucket =
        error instanceof RemoteError &&
        ['NoSuchBucket', 'AccessDenied', 'PermanentRedirect'].includes(error.code);
      if (bucket !== undefined || !isAboutBucket) throw error;
    });
    return {
      test: { ok: true, buckets: bucket === undefined ? buckets : [bucket], problem: null, advice: null },
    };
  } catch (error) {
    if (!(error instanceof RemoteError) || error.code === 'NoSuchRemote') throw error;
    const region = expectedRegion(error);
    const advice =
      region === undefined
        ? (adviceTable.find(([pattern]) => pattern.test(error.message))?.[1] ?? null)
        : `set the region to ${region}, and use that region's endpoint`;
    return { test: { ok: false, buckets, problem: error.message, advice }, region };
  }
}

function expectedRegion({ code, message, headers }: RemoteError): string | undefined {
  if (!['AuthorizationHeaderMalformed', 'InvalidRegion', 'PermanentRedirect'].includes(code))
    return undefined;
  const region = /expecting '([^']{1,64})'/.exec(message)?.[1] ?? headers['x-amz-bucket-region'] ?? '';
  return /^[\w.-]{1,64}$/.test(region) ? region : undefined;
}
