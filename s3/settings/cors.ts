import { corsConfigurationXml, readCorsConfiguration } from '../cors/configuration.ts';
import { documentSetting } from './operations.ts';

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
  migration: { protects: false },
  export: { leftOut: 'CORS rules', inUse: /<CORSRule>/ },
});
