/** Loads `@fails-components/webtransport`, and an engine for HTTP/3. */
import type { Buffer } from 'node:buffer';
import { registerHooks } from 'node:module';
import { messageOf } from '../../errors.ts';
import { mib } from '../../limits.ts';
import type { Library, Pinning } from './library_types.ts';
import { loadRwebtransport } from './rwebtransport.ts';

/**
 * Flow-control windows of both sides. Each starts at its limit: the HTTP/2 server announces the initial window of a
 * session but counts with the limit, so it would never grant more. A session's window covers those of three lanes.
 */
export const windows = {
  initialStreamFlowControlWindow: 4 * mib,
  streamFlowControlWindowSizeLimit: 4 * mib,
  initialSessionFlowControlWindow: 12 * mib,
  sessionFlowControlWindowSizeLimit: 12 * mib,
} as const;

/** Returns the client's option that pins the certificate with this SHA-256 hash. */
export function pinning(hash: Buffer): Pinning {
  return { serverCertificateHashes: [{ algorithm: 'sha-256', value: hash }] };
}

const nativePackage = '@fails-components/webtransport-transport-http3-quiche';

let loading: Promise<Library> | undefined;

/** Loads the library once. HTTP/3 comes from its native package if an operator has installed that, or else from `rwebtransport`. */
export function loadLibrary(): Promise<Library> {
  return (loading ??= load());
}

async function load(): Promise<Library> {
  const hasNative = await import(nativePackage).then(
    () => true,
    () => false,
  );
  const library = await importLibrary(hasNative);
  const own = { ...library, Http3Client: library.WebTransport, http3Problem: undefined };
  try {
    return hasNative ? own : { ...own, ...(await loadRwebtransport()) };
  } catch (error) {
    return { ...own, http3Problem: messageOf(error) };
  }
}

async function importLibrary(hasNative: boolean): Promise<Library> {
  // If the library can't import its native package, it prints stack traces to stdout, where commands print their
  // results. So it gets an empty module instead.
  const url = hasNative ? import.meta.resolve(nativePackage) : 'data:text/javascript,';
  const hooks = registerHooks({
    resolve: (specifier, context, next) =>
      specifier === nativePackage ? { url, shortCircuit: true } : next(specifier, context),
  });
  try {
    const library = await import('@fails-components/webtransport');
    await library.quicheLoaded;
    return library as unknown as Library;
  } finally {
    hooks.deregister();
  }
}
