const anonymous = { 'aws:PrincipalType': 'Anonymous' };
const grants = [
  { Action: ['s3:GetBucketLocation'], Resource: ['arn:aws:s3:::docs'] },
  { Action: ['s3:ListBucket', 's3:ListBucketVersions'], Resource: ['arn:aws:s3:::docs'] },
  { Action: ['s3:GetObject', 's3:GetObjectVersion'], Resource: ['arn:aws:s3:::docs/pub/*'] },
];

/** What releases up to 0.9.1 made of `mc anonymous set download old/docs/pub/`. */
export const movedByEarlierRelease = JSON.stringify({
  Version: '2012-10-17',
  Statement: grants.map((grant, at) => ({
    Effect: 'Allow',
    ...grant,
    Principal: '*',
    Condition: { StringEquals: at === 1 ? { 's3:prefix': ['pub/'], ...anonymous } : anonymous },
  })),
});

/** The same policy after `mc anonymous set none new/docs/pub/`. */
export const editedByMc = JSON.stringify({
  Version: '2012-10-17',
  Statement: grants.map((grant) => ({
    ...grant,
    Condition: { StringEquals: { 'aws:PrincipalType': ['Anonymous'] } },
    Effect: 'Allow',
    Principal: { AWS: ['*'] },
    Sid: '',
  })),
});
