import { IAM } from '@aws-sdk/client-iam';
import type { Credential } from '../../../auth/credentials.ts';
import { LoginThrottle } from '../../../base/http/login_throttle.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { accessExplainer } from '../../../s3/access/explain.ts';
import { alice, bob, createHarness, region } from '../../../s3/testing/harness.ts';
import { openRecordedBackend } from '../../../s3/testing/recorded_backend.ts';
import { guessChecker } from '../../login/password_guesses.ts';
import { Passwords } from '../../login/passwords.ts';
import { queryProtocol } from '../../query/protocol.ts';
import { memoryDirectory } from '../../testing/memory_directory.ts';
import { iamActions } from '../actions.ts';

export const accountId = alice.accountId;

type Keys = Pick<Credential, 'accessKeyId' | 'secretAccessKey'>;

interface SdkRequest {
  readonly method: string;
  readonly headers: Record<string, string>;
  readonly body: string;
}

export function documentOf(...statements: object[]): string {
  return JSON.stringify({ Version: '2012-10-17', Statement: statements });
}

export function allow(Action: string, Resource = '*', Condition?: object): object {
  return { Effect: 'Allow', Action, Resource, Condition };
}

/** Serves S3 and IAM in process. `iam` is the AWS SDK with the key of `alice`, an administrator of the config. */
export async function openIam(configured: readonly Credential[] = []) {
  const {
    directory,
    credentials,
    users,
    state,
    log: audit,
  } = memoryDirectory({ configured: [alice, bob, ...configured] });
  const backend = await openRecordedBackend(region);
  const common = { region, clock: Date.now };
  const passwords = new Passwords({ ln: 4, p: 1 });
  const checkGuess = guessChecker({ passwords, throttle: new LoginThrottle(Date.now) });
  const actions = iamActions({
    directory,
    passwords,
    checkGuess,
    explain: accessExplainer({ ...common, backend }),
  });
  const queryApi = queryProtocol({ ...common, iam: actions, sts: {}, credentials, logger: quietLogger });
  const s3 = createHarness({ backend, credentials, queryApi });

  async function handle({ method, headers, body }: SdkRequest) {
    const answer = await s3.app.request('https://s3.test/', { method, headers, body }, {});
    const bytes = new Uint8Array(await answer.arrayBuffer());
    return {
      response: { statusCode: answer.status, headers: Object.fromEntries(answer.headers), body: bytes },
    };
  }
  const as = ({ accessKeyId, secretAccessKey }: Keys): IAM =>
    new IAM({
      endpoint: 'https://s3.test',
      region: 'us-east-1',
      maxAttempts: 1,
      credentials: { accessKeyId, secretAccessKey },
      requestHandler: { handle },
    });
  const iam = as(alice);

  /** Makes a user with a key and an inline policy, and returns its client. */
  async function userWith(UserName: string, ...statements: object[]): Promise<IAM> {
    await iam.createUser({ UserName });
    await iam.putUserPolicy({ UserName, PolicyName: 'own', PolicyDocument: documentOf(...statements) });
    const { AccessKey: key } = await iam.createAccessKey({ UserName });
    return as({ accessKeyId: key?.AccessKeyId ?? '', secretAccessKey: key?.SecretAccessKey ?? '' });
  }
  return { iam, as, userWith, directory, users, state, passwords, audit, s3 };
}

/** Returns the status and the error code of a call, or `ok`. */
export async function outcome(call: Promise<unknown>): Promise<string> {
  try {
    await call;
    return 'ok';
  } catch (error) {
    const { $metadata, Error: fields } = error as {
      $metadata?: { httpStatusCode: number };
      Error?: { Code: string };
    };
    if (fields === undefined) throw error;
    return `${$metadata?.httpStatusCode} ${fields.Code}`;
  }
}
