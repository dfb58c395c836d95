import { corsConfigurationXml, readCorsConfiguration } from '../cors/configuration.ts';
import { readXml } from '../xml/read.ts';
import { parent } from '../xml/write.ts';
import { documentSetting } from './operations.ts';
import { acceptedParts, partsOf, xmlOf, type XmlPart } from './parts.ts';
import type { MigrationSource } from './setting.ts';

export const cors = documentSetting({
  name: 'cors',
  subresource: 'cors',
  get: ['GetBucketCors', 's3:GetBucketCORS'],
  put: ['PutBucketCors', 's3:PutBucketCORS'],
  delete: ['DeleteBucketCors', 's3:PutBucketCORS'],
  // As in S3.
  maxBytes: 64 * 1024,
  read: readCorsConfiguration,
  write: corsConfigurationXml,
  absent: 'NoSuchCORSConfiguration',
  document: {
    root: 'CORSConfiguration',
    elements: {
      'CORSRule*': {
        ID: 'text',
        'AllowedOrigin*': 'text',
        'AllowedMethod*': 'text',
        'AllowedHeader*': 'text',
        'ExposeHeader*': 'text',
        MaxAgeSeconds: 'text',
      },
    },
  },
  apply: { key: 'cors' },
  migration: { protects: false, adapt: carriedRules },
  export: { leftOut: 'CORS rules', inUse: /<CORSRule>/ },
  pair: { protects: false },
});

async function carriedRules(text: string, source: MigrationSource): Promise<string | undefined> {
  const { root } = cors.document;
  const theirs = readXml(Buffer.from(text), root);
  const documentOf = (rules: readonly XmlPart[]): string =>
    parent(root, theirs.contentXml('CORSRule'), xmlOf(rules));
  const rules = partsOf(theirs, 'CORSRule');
  const kept = new Set(await acceptedParts(rules, documentOf, source));
  // The first rule that matches decides, so later ones get the requests of a rule that is left out.
  for (const rule of kept) {
    const earlier = rules.slice(0, rules.indexOf(rule)).find((one) => !kept.has(one) && showsMore(rule, one));
    if (earlier === undefined) continue;
    kept.delete(rule);
    source.note(`${rule.name} is left out, because it could show more to the origins of ${earlier.name}`);
  }
  // Without rules, the store's reader says what else the document has.
  if (rules.length === 0 && theirs.names.length > 0) return text;
  return kept.size === 0 ? undefined : documentOf([...kept]);
}

/** Returns whether a rule may match a request of an earlier one, and gives it more than that one did. */
function showsMore({ element: rule }: XmlPart, { element: earlier }: XmlPart): boolean {
  const mayShare = (name: string): boolean => {
    const [ours, theirs] = [rule.texts(name), new Set(earlier.texts(name))];
    return [...ours, ...theirs].some((one) => one.includes('*')) || ours.some((one) => theirs.has(one));
  };
  const exposed = new Set(earlier.texts('ExposeHeader'));
  const exposesMore = !exposed.has('*') && rule.texts('ExposeHeader').some((header) => !exposed.has(header));
  // Only an origin that a rule names may send credentials.
  const addsCredentials =
    earlier.texts('AllowedOrigin').includes('*') && rule.texts('AllowedOrigin').some((one) => one !== '*');
  return (exposesMore || addsCredentials) && mayShare('AllowedMethod') && mayShare('AllowedOrigin');
}
