import { readWebsiteConfiguration, websiteXml } from '../website/configuration.ts';
import { readXml } from '../xml/read.ts';
import { parent } from '../xml/write.ts';
import { documentSetting } from './operations.ts';
import { acceptedParts, partsOf, xmlOf, type XmlPart } from './parts.ts';
import type { MigrationSource } from './setting.ts';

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
  migration: { protects: false, adapt: carriedWebsite },
  export: { leftOut: 'website', inUse: /<IndexDocument>|<RedirectAllRequestsTo>/ },
  pair: { protects: false },
});

async function carriedWebsite(text: string, source: MigrationSource): Promise<string> {
  const { root } = website.document;
  const theirs = readXml(Buffer.from(text), root);
  const documentOf = (rules: readonly XmlPart[]): string =>
    parent(
      root,
      theirs.contentXml('RoutingRules'),
      rules.length === 0 ? '' : parent('RoutingRules', xmlOf(rules)),
    );
  const rules = theirs.all('RoutingRules').flatMap((list) => partsOf(list, 'RoutingRule'));
  return documentOf(await acceptedParts(rules, documentOf, source));
}
