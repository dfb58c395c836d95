import { word } from '../../../base/text/fields_text.ts';
import type { RequestRecord } from '../../../s3/watch/request_record.ts';

export function resourceOf({ bucket, key }: RequestRecord): string {
  return word(key === '' ? `/${bucket}` : `/${bucket}/${key}`);
}
