/** The import renames policies and groups whose names IAM refuses. Scripts go on using MinIO's names. */
import { builtInPolicies } from '../../../auth/policy/minio/documents.ts';
import { isGarbled } from '../../../base/files/text_file.ts';
import { substituteName } from '../../../iam/minio/plan.ts';
import { isValidName } from '../../../iam/store/checks.ts';
import type { MinioCall } from '../call.ts';
import { Scope } from './entities.ts';

interface Asked {
  readonly kind: 'policy' | 'group';
  readonly name: string;
  /** The policies of the user or group that the call changes. */
  readonly held?: readonly string[];
  readonly scope?: Scope;
}

/** Names that a new policy or group can have. Others stay as they are, so that the store refuses them. */
const newNames = { policy: /^[^,\p{Cc}]{1,255}$/u, group: /^[^,=\p{Cc}]{1,255}$/u };

/** Returns the name that a policy or group has in the store, or would get. Rights are checked for that name. */
export async function storedName(
  call: MinioCall,
  { kind, name, held = [], scope = new Scope(call.iam()) }: Asked,
): Promise<string> {
  if (call.options.dialect?.().substituteNames !== true || held.includes(name)) return name;
  const substitute = substituteName(name);
  if (held.includes(substitute)) return substitute;
  if (!isValidName(kind, name)) {
    if (newNames[kind].test(name) && name === name.trim() && !isGarbled(name)) return substitute;
  } else if (kind === 'group') {
    if ((await scope.find({ kind, name })) !== undefined) return name;
  } else {
    // The right to make policies must not be enough to choose what `readonly` means.
    if (builtInPolicies.has(name)) return name;
    if ((await scope.view.findPolicy(scope.iam.accountId, name))?.name === name) return name;
  }
  return (await scope.find({ kind, name: substitute })) === undefined ? name : substitute;
}
