import { randomBytes } from 'node:crypto';
import { bytes, converted, integer, optional, text } from '../../backend/state/fields.ts';
import { defineRow, type StateRow } from '../../backend/state/row.ts';
import { SecretSealer } from '../../iam/store/sealed_secret.ts';
import { parseRecipients, recipientsText, type Recipients, type StoreSecret } from './recipients.ts';

const purpose = 'recipients of the recovery files';

/**
 * Returns the row from which all hosts learn the recipients. It is sealed, because rows lie on the disks and in backups
 * in clear, and because somebody who can only write rows must not have the cluster secret sealed for a key of their own.
 */
export function recipientsRow(store: StoreSecret): StateRow<{ recipients: Recipients }> {
  const sealer = new SecretSealer({ clusterSecret: store.secret, randomBytes });
  return defineRow({
    key: 'recovery-key',
    kind: 'recovery key',
    version: 1,
    fields: {
      recipients: converted(bytes, {
        read: (sealed): Recipients => {
          const recipients = parseRecipients(sealer.open(sealed, purpose), store);
          if (recipients === undefined)
            throw new Error('the recovery key was made by a newer version of s3d');
          return recipients;
        },
        write: (recipients) => sealer.seal(recipientsText(recipients, store), purpose),
      }),
    },
  });
}

/** For each directory, the key for which its process last renewed the recovery file, and why that failed. */
export const fileRows = defineRow({
  key: 'recovery-file/',
  kind: 'recovery file',
  version: 1,
  fields: { keyMadeMs: integer, problem: optional(text) },
});
