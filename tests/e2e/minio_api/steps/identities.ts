import type { Script, Step } from '../script.ts';

function policy(...Statement: object[]): object {
  return { Version: '2012-10-17', Statement };
}

const ok = (...lines: string[]): Step[] => lines.map((mc) => ({ mc }));
const refused = (...lines: string[]): Step[] => lines.map((mc) => ({ mc, fails: true }));
const alias = (name: string, secret = `${name}-secret-key`): string =>
  `alias set ${name} $URL ${name} ${secret} --api s3v4`;
const files = {
  'a.txt': 'some text',
  'photos.json': policy({
    Effect: 'Allow',
    Action: ['s3:GetObject', 's3:PutObject', 's3:ListBucket', 's3:GetBucketLocation'],
    Resource: ['arn:aws:s3:::photos/*'],
  }),
  'look.json': policy({
    Effect: 'Allow',
    Action: ['s3:GetObject', 's3:ListBucket', 's3:GetBucketLocation'],
    Resource: ['arn:aws:s3:::photos/*'],
  }),
  'helpdesk.json': policy({
    Effect: 'Allow',
    Action: ['admin:ListUsers', 'admin:GetUser', 'admin:DisableUser'],
  }),
  'nokeys.json': policy({ Effect: 'Deny', Action: ['admin:CreateServiceAccount'] }),
  'wrong.json': policy({ Effect: 'Allow', Action: ['s3:GetObjekt'], Resource: ['arn:aws:s3:::photos/*'] }),
};

const hiddenPolicies = 'MinIO shows no policies for a disabled group';
const unfilled = 'this release of MinIO leaves it empty';
const inBulk = { parentUser: unfilled, accountStatus: unfilled, impliedPolicy: unfilled };

/** Users, groups, policies and keys. Requests to S3 show the effect of each change. */
export const identities: Script = {
  files,
  steps: [
    ...ok(
      'mb root/photos',
      'admin user add root ann ann-secret-key',
      'alias set ann $URL ann ann-secret-key',
    ),
    ...ok('admin user add root bob bob-secret-key', alias('bob'), 'admin user info root ann'),
    ...refused('admin user info root nobody', 'cp a.txt ann/photos/a.txt', 'admin user list ann'),

    ...ok('admin policy create root photos photos.json', 'admin policy info root photos'),
    ...ok('admin policy attach root photos --user ann', 'admin policy attach root photos --user ann'),
    ...ok('cp a.txt ann/photos/a.txt', 'admin user info ann ann', 'admin policy list root'),
    ...ok(
      'admin policy info root readonly',
      'admin policy info root consoleAdmin',
      'admin policy info root diagnostics',
    ),
    ...refused(
      'admin policy remove root photos',
      'admin policy info root nothing',
      'admin policy create root wrong wrong.json',
    ),
    ...refused('admin policy attach root nothing --user ann', 'admin policy attach ann readwrite --user ann'),
    ...ok('admin policy create root photos look.json'),
    ...refused('cp a.txt ann/photos/b.txt'),
    ...ok('admin policy create root photos photos.json', 'admin user disable root ann'),
    ...refused('ls ann/photos'),
    ...ok('admin user list root', 'admin user enable root ann', 'admin user add ann ann another-secret'),
    ...refused('ls ann/photos'),
    ...ok(alias('ann', 'another-secret'), 'ls ann/photos'),

    ...ok('admin group add root staff ann bob', 'admin policy attach root readwrite writeonly --group staff'),
    ...ok(
      'admin group info root staff',
      'admin group list root',
      'admin user info root bob',
      'ls bob/photos',
    ),
    ...ok('admin policy entities root', 'admin user policy root ann', 'admin group disable root staff'),
    { mc: 'admin group info root staff', differs: { groupPolicy: hiddenPolicies } },
    ...refused('ls bob/photos', 'ls ann/photos'),
    ...ok('admin group enable root staff', 'ls bob/photos', 'admin group remove root staff bob'),
    ...refused('ls bob/photos', 'admin group remove root staff', 'admin group add root staff nobody'),
    ...ok(
      'admin policy detach root writeonly --group staff',
      'admin group remove root staff ann',
      'admin group remove root staff',
    ),

    ...ok(
      'admin user svcacct add root ann --access-key app --secret-key app-secret-key --name App --description Resizer --policy look.json',
    ),
    ...ok(
      alias('app'),
      'ls app/photos',
      'admin user svcacct info root app',
      'admin user svcacct list root ann',
    ),
    ...refused('cp a.txt app/photos/c.txt', 'admin user svcacct info bob app'),
    ...ok(
      'admin user svcacct edit root app --policy photos.json',
      'cp a.txt app/photos/c.txt',
      'admin user svcacct disable root app',
    ),
    ...refused('ls app/photos'),
    ...ok('admin user svcacct remove root app'),
    ...ok(
      'admin accesskey create ann --access-key own --secret-key own-secret-key',
      alias('own'),
      'ls own/photos',
    ),
    { mc: 'admin accesskey list ann', differs: inBulk },
    { mc: 'admin accesskey list root --all', differs: inBulk },
    ...ok('admin user svcacct info ann own', 'admin accesskey remove ann own'),
    { mc: 'admin accesskey create ann', differs: { accessKey: 'it is random', secretKey: 'it is random' } },
    ...ok('admin policy create root nokeys nokeys.json', 'admin policy attach root nokeys --user ann'),
    ...refused('admin accesskey create ann'),
    ...ok(
      'admin user svcacct add root $ROOT --access-key job --secret-key job-secret-key',
      alias('job'),
      'ls job/photos',
    ),
    ...ok('admin policy create job helpdesk helpdesk.json', 'admin user svcacct remove root job'),

    ...ok('admin policy attach root helpdesk --user bob', 'admin user list bob'),
    ...refused('admin user add bob eve eve-secret-key', 'admin policy attach bob consoleAdmin --user bob'),
    ...ok('admin policy attach root consoleAdmin --user bob', 'admin user add bob eve eve-secret-key'),
    ...ok('admin user remove bob eve', 'admin user remove root ann', 'admin user remove root bob'),
    ...ok('admin policy remove root photos', 'rb --force root/photos'),
  ],
};

export const identitiesInPython: Script = {
  files,
  steps: [
    {
      python: [
        ...[
          'user_add("pia", "pia-secret-key")',
          'user_disable("pia")',
          'user_info("pia")',
          'user_enable("pia")',
        ],
        ...[
          'policy_add("look", policy_file="look.json")',
          'policy_info("look")',
          'policy_set("look", user="pia")',
        ],
        ...[
          'group_add("team", ["pia"])',
          'attach_policy(["readonly"], group="team")',
          'group_disable("team")',
        ],
        ...['group_enable("team")', 'group_info("team")', 'group_list()', 'user_list()'],
        'get_policy_entities(users=["pia"], groups=["team"], policies=["look"])',
        'policy_unset("look", user="pia")',
        'add_service_account(access_key="tool", secret_key="tool-secret-key", name="Tool")',
        'update_service_account(access_key="tool", description="Backups", status="off", policy_file="look.json")',
        ...['list_service_account("$ROOT")', 'get_service_account("tool")', 'delete_service_account("tool")'],
        ...[
          'group_remove("team", ["pia"])',
          'group_remove("team")',
          'policy_remove("look")',
          'user_remove("pia")',
        ],
        'policy_remove("look")',
      ],
    },
    {
      python: ['account_info()'],
      differs: {
        Server: "it describes MinIO's erasure sets",
        Policy: "s3d shows the key's grants",
        Buckets: 'other scripts leave some',
      },
    },
    {
      python: [
        ...['user_info("pia")', 'user_remove("pia")', 'user_enable("pia")', 'policy_set("look", user="pia")'],
        ...[
          'group_info("team")',
          'group_enable("team")',
          'policy_info("look")',
          'get_service_account("tool")',
        ],
        ...['user_add("x", "long-enough")', 'user_add("xyz", "short")', 'user_add("$ROOT", "long-enough")'],
      ],
      fails: true,
    },
  ],
};
