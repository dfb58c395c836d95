/** The rules for an access key whose ID or secret the caller chooses. mc chooses all of them. */
import { isExampleKey } from '../../../auth/example_keys.ts';
import { isGarbled } from '../../../base/files/text_file.ts';
import { isPossibleKeyId, type NewKey } from '../../../iam/store/key_pair.ts';
import { importableKeyId, importableSecret } from '../../../iam/store/path_names.ts';
import type { MinioCall } from '../call.ts';
import { badRequest } from '../refusals.ts';
import type { Scope } from './entities.ts';

export function checkPair({ options }: MinioCall, pair: NewKey): void {
  if (!importableKeyId.test(pair.accessKeyId))
    throw badRequest('XMinioAdminInvalidAccessKey', 'An access key has 3 to 128 letters, digits and _.@+-');
  if (!importableSecret.test(pair.secretAccessKey))
    throw badRequest(
      'XMinioAdminInvalidSecretKey',
      'A secret key has 8 to 256 characters, and no control characters',
    );
  // mc puts U+FFFD in place of bytes that aren't UTF-8.
  if (isGarbled(pair.secretAccessKey))
    throw badRequest('XMinioAdminInvalidSecretKey', 'The secret key is not UTF-8; save the script as UTF-8');
  // Such a store is open to everybody anyway, as those for development are.
  const isOpen = options.access?.configured.some((key) => key.admin && isExampleKey(key)) === true;
  if (!isExampleKey(pair)) return;
  if (!isOpen && options.allowsExampleKeys !== true)
    throw badRequest(
      'XMinioAdminInvalidSecretKey',
      'This secret key is well known, or is the access key. Put another (openssl rand -hex 20) into this command and into the applications that use it. ' +
        'Only a store for tests takes it: one whose root password is well known too, which s3d server accepts with S3D_ALLOW_WELL_KNOWN_PASSWORD=on',
    );
  options.logger.warn(
    {},
    'a key was given a well-known secret; even if it works only from private addresses, NAT can hide a public one',
  );
}

/** Refuses an ID that is in use, or that policies may know as the `aws:userid` of somebody else. */
export async function requireFreeId(
  call: MinioCall,
  { scope, id }: { readonly scope: Scope; readonly id: string },
): Promise<void> {
  const isMadeByS3d = isPossibleKeyId(id) || /^A[A-Z]{3}[A-Z2-7]{17}$/.test(id);
  const isTaken =
    (isMadeByS3d && !scope.iam.credential.admin) ||
    call.options.access?.configured.some(({ accessKeyId }) => accessKeyId === id) === true ||
    (await scope.view.keyHolder(id)) !== undefined;
  if (isTaken) throw takenId();
}

export function takenId(): Error {
  return badRequest('XMinioInvalidIAMCredentials', 'This access key is taken; choose another');
}
