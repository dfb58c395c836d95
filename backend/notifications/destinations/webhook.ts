import { Webhook, type WebhookOptions } from '../../../base/http/webhook.ts';
import type { Destination } from '../destination.ts';

/** Returns a destination that posts each event to an HTTP server. Any 2xx status acknowledges it. */
export function webhookDestination(options: WebhookOptions, basePath = '.'): Destination {
  const webhook = new Webhook(options, basePath);
  return {
    name: options.name,
    type: 'webhook',
    deliver: ({ id, body }, signal) => webhook.post(body, { headers: { 'x-s3d-event-id': id }, signal }),
    close: () => Promise.resolve(),
  };
}
