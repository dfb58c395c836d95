import { readWebsiteConfiguration, websiteXml } from '../website/configuration.ts';
import { documentSetting } from './operations.ts';

export const website = documentSetting({
  name: 'website',
  subresource: 'website',
  get: ['GetBucketWebsite', 's3:GetBucketWebsite'],
  put: ['PutBucketWebsite', 's3:PutBucketWebsite'],
  delete: ['DeleteBucketWebsite', 's3:DeleteBucketWebsite'],
  digestRequired: false,
  read: readWebsiteConfiguration,
  write: websiteXml,
  absent: 'NoSuchWebsiteConfiguration',
  document: {
    root: 'WebsiteConfiguration',
    elements: {
      RedirectAllRequestsTo: { HostName: 'text', Protocol: 'text' },
      IndexDocument: { Suffix: 'text' },
      ErrorDocument: { Key: 'text' },
      RoutingRules: {
        'RoutingRule*': {
          Condition: { KeyPrefixEquals: 'text', HttpErrorCodeReturnedEquals: 'text' },
          Redirect: {
            Protocol: 'text',
            HostName: 'text',
            ReplaceKeyPrefixWith: 'text',
            ReplaceKeyWith: 'text',
            HttpRedirectCode: 'text',
          },
        },
      },
    },
  },
  apply: { key: 'website' },
  migration: { protects: false },
  export: { leftOut: 'website', inUse: /<IndexDocument>|<RedirectAllRequestsTo>/ },
});
