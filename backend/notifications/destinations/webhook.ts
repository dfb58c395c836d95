import { given } from '../../../base/given.ts';
import type { Destination, OutgoingEvent } from '../destination.ts';

interface WebhookOptions {
  readonly name: string;
  /** URL with http or https. */
  readonly url: string;
  /** Value of the Authorization header. */
  readonly authorization?: string | undefined;
}

/**
 * Returns a destination that posts each event to an HTTP server. Any 2xx status acknowledges it. Redirects are not
 * followed, because the Authorization header is meant only for this server.
 */
export function webhookDestination(options: WebhookOptions): Destination {
  const { name, url, authorization } = options;
  return {
    name,
    type: 'webhook',
    async deliver(event: OutgoingEvent, signal: AbortSignal) {
      // The library is big, and most gateways deliver nothing.
      const { request } = await import('undici');
      const answer = await request(url, {
        method: 'POST',
        headers: {
          'content-type': 'application/json',
          'user-agent': 's3d',
          'x-s3d-event-id': event.id,
          ...given({ authorization }),
        },
        body: event.body,
        signal,
      });
      await answer.body.dump({ limit: 64 * 1024 });
      if (answer.statusCode < 200 || answer.statusCode > 299) {
        throw new Error(`the webhook ${name} answered ${answer.statusCode}`);
      }
    },
    close: () => Promise.resolve(),
  };
}
