import { describe, expect, it } from 'vitest';
import { S3Error } from '../errors.ts';
import { lifecycle } from '../settings/lifecycle.ts';
import { versioning } from '../settings/versioning.ts';
import { readDocument } from './documents.ts';

function refusal(kind: Parameters<typeof readDocument>[1], inner: string): string {
  const name = typeof kind === 'string' ? kind : kind.root;
  try {
    readDocument(Buffer.from(`<${name}>${inner}</${name}>`), kind);
  } catch (error) {
    if (error instanceof S3Error) return `${error.code}: ${error.message.split(': ')[1] ?? ''}`;
    throw error;
  }
  return 'accepted';
}

describe('readDocument', () => {
  it('accepts every element that S3 documents, in any order', () => {
    const rule =
      '<Expiration><Days>1</Days></Expiration><Status>Enabled</Status><Filter><And><Prefix>a</Prefix>' +
      '<Tag><Value>v</Value><Key>k</Key></Tag><Tag><Key>l</Key><Value/></Tag></And></Filter>';
    expect(refusal(lifecycle.document, `<Rule>${rule}</Rule>\n<Rule>${rule}</Rule>`)).toBe('accepted');
    expect(refusal('Delete', '<Quiet>true</Quiet><Object><Key>a</Key></Object><Object/>')).toBe('accepted');
  });

  it.each([
    ['CompleteMultipartUpload', 'CompletedMultipartUpload', 'Part'],
    ['LifecycleConfiguration', 'BucketLifecycleConfiguration', 'Rule'],
    ['Retention', 'ObjectLockRetention', 'Mode'],
    ['LegalHold', 'ObjectLockLegalHold', 'Status'],
  ] as const)('accepts %s with the root %s, as SDKs of AWS sent it', (name, root, child) => {
    const kind = name === 'LifecycleConfiguration' ? lifecycle.document : name;
    const xml = Buffer.from(`<${root} xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><${child}/></${root}>`);
    expect(readDocument(xml, kind).names).toEqual([child]);
    expect(() => readDocument(Buffer.from(`<${root}><Other/></${root}>`), kind)).toThrow('no element Other');
    expect(() => readDocument(Buffer.from(`<${root}/>`), 'Tagging')).toThrow(S3Error);
  });

  it('names an element that does not belong where it is', () => {
    const object = '<Object><Key>a</Key><VersionID>1</VersionID></Object>';
    expect(refusal('Delete', object)).toBe('MalformedXML: Object has no element VersionID');
    expect(refusal('Retention', '<Mode><Mode>x</Mode></Mode><Object/>')).toBe(
      'MalformedXML: Retention has no element Object',
    );
  });

  it('names an element that stands too often', () => {
    const twice = '<Status>Enabled</Status><Status>Suspended</Status>';
    expect(refusal(versioning.document!, twice)).toBe(
      'MalformedXML: VersioningConfiguration has Status more than once',
    );
  });
});
