import type { QueryApi } from '../../auth/query_api.ts';
import type { Backend } from '../../backend/backend.ts';
import { queryProtocol } from '../../iam/query/protocol.ts';
import { stsActions } from '../../iam/sts/actions.ts';
import type { ProcessContext } from '../process/context.ts';
import type { openUsers } from './runtime_users.ts';

/** Creates the IAM and STS APIs of a thread. */
export function openQueryApi(
  context: ProcessContext,
  gateway: { readonly identities: ReturnType<typeof openUsers>; readonly backend: Backend },
): QueryApi {
  const { config, clock, logger } = context;
  const { credentials } = gateway.identities;
  return queryProtocol({
    iam: {},
    sts: stsActions(gateway.identities),
    credentials,
    region: config.region,
    clock,
    logger,
  });
}
