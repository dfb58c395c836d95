import { setTimeout as sleep } from 'node:timers/promises';
import type { S3Answer } from '../harness/s3_caller.ts';
import { StoreClient, type KeyPair, type S3Request } from '../compatibility/store.ts';

const maxAttempts = 10;
const pauseMs = 500;

/** Client that repeats a request after a 503, as SDKs do. A cluster on a very busy machine gives some. */
export class RetryingClient extends StoreClient {
  override async call(request: S3Request, keys?: KeyPair): Promise<S3Answer> {
    for (let attempt = 1; ; attempt++) {
      const answer = await super.call(request, keys);
      if (answer.status !== 503 || attempt === maxAttempts) return answer;
      process.stdout.write(
        `  repeating a ${request.method} in ${request.bucket ?? 'the store'}: status 503\n`,
      );
      await sleep(pauseMs);
    }
  }
}
