import { S3Error } from '../errors.ts';
import type { XmlElement } from '../xml/read.ts';
import { element, root } from '../xml/write.ts';
import { documentSetting } from './operations.ts';

const neverStored = { skipped: 'The only value that this store accepts is the default.' };

export const requestPayment = documentSetting({
  name: 'request-payment',
  subresource: 'requestPayment',
  get: ['GetBucketRequestPayment', 's3:GetBucketRequestPayment'],
  put: ['PutBucketRequestPayment', 's3:PutBucketRequestPayment'],
  read: readRequestPayment,
  write: requestPaymentXml,
  absent: () => requestPaymentXml('BucketOwner'),
  document: {
    root: 'RequestPaymentConfiguration',
    elements: { Payer: 'text' },
  },
  apply: neverStored,
  migration: { protects: false },
  export: neverStored,
  pair: { protects: false },
});

/**
 * Accepts only `BucketOwner`, which is the default and isn't stored. This store bills nobody, so it can't make
 * requesters pay.
 */
function readRequestPayment(document: XmlElement): undefined {
  const payer = document.requiredText('Payer').trim();
  if (payer === 'Requester') throw new S3Error('NotImplemented', '', { Element: 'Payer' });
  if (payer !== 'BucketOwner') throw new S3Error('MalformedXML');
  return undefined;
}

function requestPaymentXml(payer: string): string {
  return root('RequestPaymentConfiguration', element('Payer', payer));
}
