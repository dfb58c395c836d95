import type { ServerResponse } from 'node:http';
import { clientNetwork } from '../../base/http/client_network.ts';
import type { Call, Exchange } from '../exchange.ts';
import { isSnowball } from '../request/snowball.ts';
import { needsMemory, type Release, type TransferMemory } from '../transfer_memory.ts';
import { countedKey, isForm } from './in_flight_limit.ts';

/** Returns `Call.reserveMemory` for a request. */
export function memoryReserver(
  exchange: Exchange,
  {
    memory,
    outgoing,
  }: { readonly memory: TransferMemory | undefined; readonly outgoing: ServerResponse | undefined },
): Call['reserveMemory'] {
  let isReserved = false;
  const reserve: Call['reserveMemory'] = (direction, sizeBytes) => {
    if (memory === undefined || isReserved || !needsMemory(sizeBytes)) return undefined;
    const keep = (release: Release): void => {
      isReserved = true;
      exchange.onSettled.push(() => afterLastByte(outgoing, release));
    };
    const key = countedKey(exchange.access.form?.caller ?? exchange.caller);
    const owner = key ?? clientNetwork(exchange.remoteAddress);
    const transfer = { direction, sizeBytes, owner, isAnonymous: key === undefined };
    const release = memory.tryReserve(transfer);
    if (release === undefined) return memory.wait(transfer, exchange.signal).then(keep);
    keep(release);
    return undefined;
  };
  const { rates } = exchange.access;
  if (rates === undefined) return reserve;
  return (direction, sizeBytes) => {
    const refusal = rates.admitTransfer(sizeBytes);
    return refusal === undefined ? reserve(direction, sizeBytes) : Promise.reject(refusal);
  };
}

/** Reserves the memory for a request's body, or for a copy. A form does so itself, once its signer is known. */
export function reserveForRequest(exchange: Exchange, call: Call): Promise<void> | undefined {
  const { method, headers } = exchange;
  if ((method !== 'PUT' && method !== 'POST') || isForm(exchange)) return undefined;
  // An archive is read and written at once, like a copy, and may be far larger than its body.
  if (headers.has('x-amz-copy-source') || isSnowball(call)) return call.reserveMemory('copy', Infinity);
  const unannounced = headers.get('transfer-encoding') === undefined ? 0 : Infinity;
  return call.reserveMemory('upload', Number(headers.get('content-length') ?? unannounced));
}

/** An exchange ends when the socket has its last chunk, but that stays in memory until the client takes it. */
function afterLastByte(outgoing: ServerResponse | undefined, release: Release): void {
  if (outgoing === undefined || outgoing.writableLength === 0 || outgoing.req.socket.destroyed) {
    release();
    return;
  }
  // An answer that waits behind another one on its connection may not be told when that closes.
  const { socket } = outgoing.req;
  let isDone = false;
  const done = (): void => {
    socket.off('close', done);
    if (!isDone) release();
    isDone = true;
  };
  socket.on('close', done);
  outgoing.once('finish', done);
}
