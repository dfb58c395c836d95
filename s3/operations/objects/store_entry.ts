import type { IncomingBody } from '../../../backend/backend.ts';
import { given } from '../../../base/given.ts';
import { refusedArgument } from '../../errors.ts';
import type { Call } from '../../exchange.ts';
import { RequestHeaders } from '../../http/headers.ts';
import { meantKey } from '../../dialect/key_names.ts';
import { headerValue, isHeaderName } from '../../request/header_text.ts';
import { checkKey } from '../../resource.ts';
import { storeObject } from './put_object.ts';

/** Returns whether a header is metadata or tags. In a request with many objects, each has its own. */
export function describesObject(name: string): boolean {
  return /^(?:x-amz-meta-|(?:content-(?:type|encoding|disposition|language)|cache-control|expires|x-amz-tagging)$)/.test(
    name,
  );
}

/** Stores one of the objects of an archive or a fan-out, with all checks of a PUT. The request's encryption, lock and class apply to it. */
export async function storeEntry(
  call: Call,
  {
    key: asked,
    headers,
    body,
  }: {
    readonly key: string;
    readonly headers: Iterable<readonly [string, string]>;
    readonly body: IncomingBody;
  },
): ReturnType<typeof storeObject> {
  checkKey(asked);
  const key = await meantKey(call, { key: asked, creates: true });
  const all = new Map([...call.headers.map].filter(([name]) => !describesObject(name)));
  for (const [name, value] of headers) {
    if (!isHeaderName(name) || /[\u0000-\u0008\u000a-\u001f\u007f]/.test(value))
      throw refusedArgument(name, 'This metadata is not valid as a header.');
    all.set(name, [headerValue(value)]);
  }
  // Each write must notice by itself that the caller's rights have changed.
  const caller = { ...call.caller };
  const access = given({ rates: call.access.rates });
  return storeObject({ ...call, key, caller, access, headers: new RequestHeaders(all) }, () => body);
}
