import { publicAccessSwitches } from '../access/bucket_access.ts';
import { S3Error } from '../errors.ts';
import { readDocument } from '../xml/documents.ts';
import { element, root } from '../xml/write.ts';

/** Text of the setting if all switches are off. */
const none = 'none';

/** Converts the document to the text that is stored in the bucket's settings: the names of the switches that are on. */
export function readPublicAccessBlock(xml: Uint8Array): string {
  const document = readDocument(xml, 'PublicAccessBlockConfiguration');
  const on = publicAccessSwitches.filter((name) => readSwitch(document.text(name)));
  return on.length === 0 ? none : on.join(' ');
}

export function publicAccessBlockXml(text: string): string {
  const on = text.split(' ');
  const switches = publicAccessSwitches.map((name) => element(name, on.includes(name)));
  return root('PublicAccessBlockConfiguration', ...switches);
}

function readSwitch(text: string | undefined): boolean {
  const value = text?.trim().toLowerCase();
  if (value === undefined || value === 'false') return false;
  if (value === 'true') return true;
  throw new S3Error('MalformedXML');
}
