import { publicAccessSwitches } from '../access/bucket_access.ts';
import { malformedXml, type XmlElement } from '../xml/read.ts';
import { element, root } from '../xml/write.ts';
import { documentSetting } from './operations.ts';

/** Text of the setting if all switches are off. */
const none = 'none';

export const publicAccessBlock = documentSetting({
  name: 'public-access-block',
  subresource: 'publicAccessBlock',
  controlsAccess: true,
  get: ['GetPublicAccessBlock', 's3:GetBucketPublicAccessBlock'],
  put: ['PutPublicAccessBlock', 's3:PutBucketPublicAccessBlock'],
  delete: ['DeletePublicAccessBlock', 's3:PutBucketPublicAccessBlock'],
  digestRequired: false,
  maxBytes: 16 * 1024,
  read: readPublicAccessBlock,
  write: publicAccessBlockXml,
  absent: 'NoSuchPublicAccessBlockConfiguration',
  document: {
    root: 'PublicAccessBlockConfiguration',
    elements: {
      BlockPublicAcls: 'text',
      IgnorePublicAcls: 'text',
      BlockPublicPolicy: 'text',
      RestrictPublicBuckets: 'text',
    },
  },
  apply: { key: 'public_access_block' },
  migration: { protects: true },
  export: { leftOut: 'public access block', inUse: />true</ },
  pair: { protects: true, rank: 3, stricter: switchesOfEither },
});

/** Converts the document to the text that is stored in the bucket's settings: the names of the switches that are on. */
function readPublicAccessBlock(document: XmlElement): string {
  const on = publicAccessSwitches.filter((name) => readSwitch(document, name));
  return on.length === 0 ? none : on.join(' ');
}

function publicAccessBlockXml(text: string): string {
  const on = text.split(' ');
  const switches = publicAccessSwitches.map((name) => element(name, on.includes(name)));
  return root('PublicAccessBlockConfiguration', ...switches);
}

function readSwitch(document: XmlElement, name: string): boolean {
  const value = document.text(name)?.trim().toLowerCase();
  if (value === undefined || value === 'false') return false;
  if (value === 'true') return true;
  throw malformedXml(`${name} must be true or false`);
}

function switchesOfEither(earlier: string | undefined, later: string | undefined): string | undefined {
  const on = publicAccessSwitches.filter((name) => `${earlier} ${later}`.split(' ').includes(name));
  return on.length === 0 ? later : on.join(' ');
}
