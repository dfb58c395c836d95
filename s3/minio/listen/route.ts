import type { ChangeFeed } from '../../../backend/change_feed.ts';
import type { Exchange, S3Env } from '../../exchange.ts';
import type { Operation } from '../../operation.ts';

/** Returns a function that chooses MinIO's operation for a request of a stream of events, and none for other requests. */
export function watchRoute(
  feed: ChangeFeed,
): (exchange: Exchange, env: S3Env['Bindings']) => Operation | undefined {
  let handler: Promise<Operation['handle']> | undefined;
  const operation: Operation = {
    name: 'ListenBucketNotification',
    async handle(call) {
      handler ??= import('./listen.ts').then(({ listenHandler }) => listenHandler(feed));
      return (await handler)(call);
    },
  };
  return ({ method, resource, query }, { stopping }) => {
    // Only the S3 listener ends such a stream when it stops.
    if (method !== 'GET' || query?.has('events') !== true || stopping === undefined) return undefined;
    return resource?.level === 'object' || resource?.website === true || resource?.control === true
      ? undefined
      : operation;
  };
}
