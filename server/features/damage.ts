import { unread } from '../../admin/cluster/verdict.ts';
import { DamageChecks, reportDamage } from '../../backend/engine/content/damage_check.ts';
import { maxListedDamage, type Damage, type DamageReport } from '../../backend/engine/content/damage_list.ts';
import { counted } from '../../base/text/counted.ts';
import { sharedReading } from '../metrics/reading.ts';
import { healthReading, type Feature } from './feature.ts';

type Reading = () => Promise<DamageReport | undefined>;

const unnamed =
  "more objects were damaged than 'health' could name; run 's3d admin scrub start', which ends this warning, and read your objects again to find the others";

const ofUpload =
  "upload the part again, or abort the upload; if it has been completed since, 's3d admin scrub start' names its object";

/** Tells `health` of the objects that reads or a scrub have found damaged. */
export const damage: Feature<undefined, Reading> = {
  // The warning and the names come from one reading, so that they agree.
  open: (gateway) => {
    const checks = new DamageChecks(gateway.engine);
    gateway.context.shutdown.add('the checks of damaged objects', () => checks.close());
    return sharedReading(
      async () => {
        const report = await reportDamage(gateway.engine);
        checks.startDue(report.objects);
        return report;
      },
      { ...healthReading, keepMs: ({ objects }) => (objects.length === 0 ? 0 : 1000) },
    );
  },
  warnings: (gateway) => async () => {
    const report = await gateway.part();
    if (report === undefined) return [unread('the list of damaged objects')];
    const { objects: list, hasDropped } = report;
    if (list.length === 0) return hasDropped ? [unnamed] : [];
    const count = counted(new Set(list.map(nameOf)).size, 'object', 'objects');
    const bound = list.length >= maxListedDamage ? 'at least ' : '';
    const warning = `s3d has found damaged or missing content of ${bound}${count}; check the disks`;
    return [warning];
  },
  suggestions: (gateway) => async () => {
    const list = (await gateway.part())?.objects ?? [];
    return [...new Map(list.map((one) => [nameOf(one), one]))].map(
      ([name, { versionId = 'null', upload }]) => ({
        problem: `${name} is damaged`,
        remedy: upload
          ? ofUpload
          : `if its download still fails when all disks are back and repair has ended, upload it again from a copy or delete it; in a versioned bucket, delete its version ${versionId}`,
      }),
    );
  },
};

function nameOf({ bucket, key, versionId, upload }: Damage): string {
  if (upload !== undefined)
    return `part ${upload.partNumber} of the upload ${upload.id} for ${JSON.stringify(key)} in bucket ${bucket}`;
  return `${JSON.stringify(key)}${versionId === undefined ? '' : ` (version ${versionId})`} of bucket ${bucket}`;
}
