import { z } from 'zod';
import { named, text, type Json, type Routes } from '../http/route.ts';

const eventTargets = named('EventTargets', {
  targets: z.array(named('EventTarget', { name: text, type: text, arn: text })),
});
export type EventTargets = Json<typeof eventTargets>;

const websiteHost = named('WebsiteHost', {
  host: text.nullable().describe('Null if the config names neither a domain for websites nor this bucket.'),
});
export type WebsiteHost = Json<typeof websiteHost>;

/** Parts of the gateway's config that a bucket's settings depend on. */
export const offers = {
  'GET /account/buckets/{bucket}/event-targets': {
    id: 'listEventTargets',
    summary:
      "Lists the destinations for a bucket's events, without their addresses. Needs s3:GetBucketNotification.",
    answer: eventTargets,
  },
  'GET /account/buckets/{bucket}/website-host': {
    id: 'getWebsiteHost',
    summary: "Returns the host name for a bucket's website. Needs s3:GetBucketWebsite.",
    answer: websiteHost,
  },
} satisfies Routes;
