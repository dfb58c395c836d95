import { Webhook, WebhookStatusError, type WebhookOptions } from '../../../base/http/webhook.ts';
import { UndeliverableError, type Destination } from '../destination.ts';

/** Statuses that are about a request's body. Others are about the address, the login or the server, which all events share. */
const statusesOfBody: ReadonlySet<number> = new Set([400, 409, 413, 422]);

/** Returns a destination that posts each event to an HTTP server. Any 2xx status acknowledges it. */
export function webhookDestination(options: WebhookOptions, basePath = '.'): Destination {
  const webhook = new Webhook(options, basePath);
  return {
    name: options.name,
    type: 'webhook',
    deliver: ({ id, body }, signal) =>
      webhook.post(body, { headers: { 'x-s3d-event-id': id }, signal }).catch((error: unknown) => {
        const isFinal = error instanceof WebhookStatusError && statusesOfBody.has(error.status);
        throw isFinal ? new UndeliverableError(error.message) : error;
      }),
    close: () => Promise.resolve(),
  };
}
