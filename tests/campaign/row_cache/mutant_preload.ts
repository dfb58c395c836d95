/** Preloaded module (`--import`) that gives the row cache the bug which `S3D_CAMPAIGN_MUTANT` names. */
import { CopyPermit } from '../../../s3db/replica/copy_permit.ts';
import { RowChanges } from '../../../s3db/tables/row_changes.ts';

const mutant = process.env['S3D_CAMPAIGN_MUTANT'];
if (mutant === 'uncounted') {
  RowChanges.prototype.committed = () => undefined;
} else if (mutant === 'outside') {
  // Each replica believes that it leads, and that there are no others.
  const follow = Reflect.get(CopyPermit.prototype, 'follow');
  CopyPermit.prototype.follow = function (this: CopyPermit, { term }) {
    follow.call(this, { role: 'leader', term, configuration: { voters: [], learners: [], removed: [] } });
  };
} else {
  throw new RangeError(`the mutants are 'uncounted' and 'outside', not '${mutant}'`);
}
