import { ansible } from './ansible.ts';
import { gitLab, iceberg, nextcloud, pgBackRest, terraform } from './applications.ts';
import { clientRecipes } from './clients.ts';
import { guideRecipes } from './guide.ts';
import { loki } from './loki.ts';
import { migrationRecipes } from './migrations.ts';
import { openTofuRecipes } from './opentofu.ts';
import type { Recipe } from './recipe.ts';
import { signInRecipes } from './sign_in.ts';
import { temporaryRecipes } from './temporary.ts';
import { thanos } from './thanos.ts';
import { velero } from './velero.ts';

export const allRecipes: readonly Recipe[] = [
  ...clientRecipes,
  ...guideRecipes,
  ...temporaryRecipes,
  ...signInRecipes,
  ...[pgBackRest, velero, iceberg, terraform, ansible, thanos, loki, nextcloud, gitLab],
  ...openTofuRecipes,
  ...migrationRecipes,
];
