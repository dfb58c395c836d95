import type { SiteApi } from '../../auth/site_calls.ts';
import { ownText } from '../../base/files/text_file.ts';
import { S3Error } from '../errors.ts';
import type { Operation } from '../operation.ts';
import { readXmlBody } from '../request/xml_body.ts';

const maxBytes = 8 * 1024 ** 2;

/** The bodies of this operation have secrets. */
export const siteCallName = 'SiteCall';

/** Returns the operation by which two sites are paired, and then exchange their users and their buckets' settings. */
export function siteCall(api: SiteApi): Operation {
  return {
    name: siteCallName,
    async handle(call) {
      const { caller } = call;
      if (caller.kind === 'anonymous' || !(caller.credential.isSite === true || caller.credential.admin))
        throw new S3Error('AccessDenied', "Pairing needs an administrator's key.");
      if (call.payload.kind !== 'sha256' || caller.presigned)
        throw new S3Error('InvalidRequest', 'The signature must cover the body.');
      const body = ownText(await readXmlBody(call, { maxBytes }));
      const answer = await api({
        name: call.key,
        body,
        credential: caller.credential,
        client: call.remoteAddress,
      });
      if ('refusal' in answer)
        throw new S3Error(answer.isTransient ? 'ServiceUnavailable' : 'InvalidRequest', answer.refusal);
      const headers = { 'content-type': 'application/json', 'cache-control': 'no-store' };
      return { status: 200, headers, body: answer.json };
    },
  };
}
