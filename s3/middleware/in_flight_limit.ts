import { ClientCounts } from '../../base/http/client_counts.ts';
import { clientNetwork } from '../../base/http/client_network.ts';
import { S3Error } from '../errors.ts';
import type { Caller, Exchange } from '../exchange.ts';

interface InFlightLimitOptions {
  /** Maximum number of requests that are handled at the same time. */
  readonly max: number;
}

/** Share of all requests in progress that may be anonymous. The others are left for signed requests. */
const anonymousShare = 0.75;
/** Share of all requests in progress that may be anonymous and from one client. */
const clientShare = 0.5;
/** Further requests, as a share of the maximum, for access keys that have only few in progress. */
const reserveShare = 1 / 8;
const fewRequests = 8;

/**
 * Answers 503 SlowDown when too many requests are in progress. It comes after the authentication: a request whose
 * signature is wrong doesn't count, and anonymous clients that send their bodies slowly can't keep anybody else out.
 * One access key may use all slots, because many stores have no other. A reserve keeps it from locking out other keys.
 */
export function inFlightLimit(options: InFlightLimitOptions): (exchange: Exchange) => void {
  const { max } = options;
  const maxAnonymous = Math.ceil(max * anonymousShare);
  const maxOfClient = Math.ceil(max * clientShare);
  const ofClients = new ClientCounts();
  const ofKeys = new ClientCounts();
  const reserve = Math.floor(max * reserveShare);
  let inFlight = 0;
  let anonymous = 0;

  function takeSlot({ onSettled, remoteAddress, access }: Exchange, caller: Caller | undefined): void {
    access.rates?.admitCaller(caller);
    const key = countedKey(caller);
    const mayUseReserve = key !== undefined && ofKeys.of(key) < fewRequests;
    if (inFlight >= (mayUseReserve ? max + reserve : max)) throw new S3Error('SlowDown');
    if (key !== undefined) {
      onSettled.push(ofKeys.add(key));
    } else {
      const client = clientNetwork(remoteAddress);
      if (anonymous >= maxAnonymous || ofClients.of(client) >= maxOfClient) throw new S3Error('SlowDown');
      anonymous += 1;
      onSettled.push(ofClients.add(client), () => {
        anonymous -= 1;
      });
    }
    inFlight += 1;
    onSettled.push(() => {
      inFlight -= 1;
    });
  }

  return (exchange) => {
    exchange.takeSlot = (caller) => takeSlot(exchange, caller);
    if (exchange.isQueryCall !== true && !isForm(exchange)) exchange.takeSlot(exchange.caller);
  };
}

/** Returns the access key that a request counts for. Temporary credentials count for their origin. */
export function countedKey(caller: Caller | undefined): string | undefined {
  if (caller?.kind !== 'signed') return undefined;
  return caller.credential.temporary?.origin ?? caller.credential.accessKeyId;
}

/** Returns whether the request is the upload of a form, which takes its slot after its signature was checked. */
export function isForm({ method, resource, query, caller }: Exchange): boolean {
  return (
    method === 'POST' &&
    resource?.level === 'bucket' &&
    query?.has('delete') !== true &&
    caller?.kind === 'anonymous'
  );
}
