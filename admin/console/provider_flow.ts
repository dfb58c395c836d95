/** A login at an OIDC provider, between its start and the browser's return. The page keeps it, so any gateway can finish it. */
import { parseJson } from '../../base/parsing/json.ts';
import type { PendingLogin } from '../../iam/providers/code_flow.ts';
import { SealedSecretError } from '../../iam/store/sealed_secret.ts';
import { isOwnOrigin } from '../http/csrf_guard.ts';
import type { ProviderLogin } from './api.ts';
import { ConsoleError, type RouteOptions } from './requests.ts';

const flowLifetimeMs = 15 * 60_000;
/** Binds the ciphertext to this use. No access key has such an ID. */
const purpose = 'console/login';

type FlowOptions = Pick<RouteOptions, 'providers' | 'sealer' | 'clock' | 'ownHosts'>;

/** Begins a login. The provider sends its code to `origin`, so that must be a name that the operator gave this listener. */
export async function beginFlow(
  { provider, origin }: { readonly provider: string; readonly origin: string },
  { providers, sealer, clock, ownHosts }: FlowOptions,
): Promise<ProviderLogin> {
  const { protocol, host } = new URL(origin);
  if (!isOwnOrigin(origin, ownHosts)) {
    throw new ConsoleError(
      'InvalidArgument',
      `to sign in with a provider at this address, add "${host}" to hosts in [admin]`,
    );
  }
  const { url, pending } = await providers.beginLogin(provider, `${protocol}//${host}/console/callback`);
  const text = JSON.stringify({ pending, expiresMs: clock() + flowLifetimeMs });
  return { url, flow: Buffer.from(sealer.seal(text, purpose)).toString('base64url') };
}

/** Returns the login that `beginFlow` sealed, or undefined if it is altered or too old. */
export function openFlow(flow: string, { sealer, clock }: FlowOptions): PendingLogin | undefined {
  try {
    const text = sealer.open(Buffer.from(flow, 'base64url'), purpose);
    const { pending, expiresMs } = parseJson(text) as { pending: PendingLogin; expiresMs: number };
    return expiresMs > clock() ? pending : undefined;
  } catch (error) {
    if (error instanceof SealedSecretError) return undefined;
    throw error;
  }
}
