/** Reports MinIO's events for reads, tags and locks. Unlike those of changes, they are in no batch of the request. */
import type { ObjectHead } from '../../backend/backend.ts';
import { BackendError } from '../../backend/errors.ts';
import { notificationRulesOf, ruleMatches } from '../../backend/notifications/configuration.ts';
import { eventsOfRequests } from '../../backend/notifications/minio_rules.ts';
import type { EventReporter } from '../../backend/object_changes.ts';
import { given } from '../../base/given.ts';
import type { Call } from '../exchange.ts';
import type { Reply } from '../http/reply.ts';
import { originOf } from '../request/origin.ts';

/** A stranger must not choose the size of a row. */
const maxAgentLength = 512;

/** Never rejects: the request has been carried out, and a full disk must not stop reads. */
export async function reportRequest(
  call: Call,
  { reply, report }: { readonly reply: Reply; readonly report: EventReporter | undefined },
): Promise<void> {
  const { key, caller, services, requestId } = call;
  const { bucket } = call.access;
  const event = eventsOfRequests.get(call.operation);
  if (event === undefined || bucket === undefined || report === undefined || reply.status >= 300) return;
  if (caller.kind === 'signed' && caller.credential.isSite === true) return;
  try {
    const rules = notificationRulesOf(bucket.settings.get('notification') ?? '[]').filter(
      (rule) => rule.isMinio === true && ruleMatches(rule, { event, key }),
    );
    if (rules.length === 0) return;
    const versionId = reply.headers['x-amz-version-id'] ?? call.query.get('versionId');
    const made = await describe(call, versionId);
    const origin = originOf(call);
    await report({
      ...{ event, key, atMs: services.clock() },
      origin: { ...origin, ...given({ userAgent: origin.userAgent?.slice(0, maxAgentLength) }) },
      ...given({ made, versionId: made?.versionId ?? versionId }),
      // In the other rules, `ObjectCreated:*` doesn't cover tags and locks.
      bucket: { ...bucket, settings: new Map([['notification', JSON.stringify(rules)]]) },
    });
  } catch (error) {
    services.logger.warn({ err: error, requestId, event }, 'an event was dropped: it could not be queued');
  }
}

async function describe(
  { services, bucket, key }: Call,
  versionId: string | undefined,
): Promise<ObjectHead | undefined> {
  try {
    return await services.backend.headObject({
      bucket,
      key,
      ...given({ versionId }),
      authorize: () => undefined,
    });
  } catch (error) {
    // The object needs its customer's key, or is gone already. The event then only names it.
    if (!(error instanceof BackendError))
      services.logger.warn({ err: error }, "an event lacks its object's details");
    return undefined;
  }
}
