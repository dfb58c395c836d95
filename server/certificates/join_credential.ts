import { createHmac } from 'node:crypto';

/** SigV4 key pair with which a new host signs its request for the cluster's config. */
export interface JoinCredential {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

/** Service name in the SigV4 signature of a join request. */
export const joinService = 's3d-join';

/** Derives the credential from the cluster secret. It can only be used for joining. */
export function joinCredential(cluster: {
  readonly clusterId: string;
  readonly secret: Uint8Array;
}): JoinCredential {
  const secretAccessKey = createHmac('sha256', cluster.secret).update('s3d join 1').digest('hex');
  return { accessKeyId: `cluster-${cluster.clusterId}`, secretAccessKey };
}
