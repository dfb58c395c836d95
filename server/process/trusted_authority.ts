import type { ProcessContext } from './context.ts';
import { hostOf } from '../config/roles.ts';

/** CA certificates by which this process verifies others. `ca` changes when they are read again. */
export interface TrustedAuthority {
  /** The certificates as PEM. No others are trusted. */
  readonly ca: string;
}

/**
 * Reads the cluster's CA, and reads it again on SIGHUP. New connections then use the new certificates, so a CA can be
 * replaced while the cluster runs.
 * @param peers name of the processes that are verified, for the log
 */
export async function trustedAuthority(context: ProcessContext, peers: string): Promise<TrustedAuthority> {
  const { identity, roles, config, onReload } = context;
  const read = async (): Promise<string> => (await identity.certificate(hostOf(roles, config))).ca;
  let ca = await read();
  onReload(`CA for ${peers}`, async () => {
    ca = await read();
  });
  return {
    get ca() {
      return ca;
    },
  };
}
