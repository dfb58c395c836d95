/** Scripts in the language of `player.ts`. Each begins without a bucket. */
import { hash } from 'node:crypto';

const versioning = (status: string): string =>
  `PUT ?versioning | =<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`;
export const enable = versioning('Enabled');
export const suspend = versioning('Suspended');
export const tagging = '=<Tagging><TagSet><Tag><Key>t</Key><Value>new</Value></Tag></TagSet></Tagging>';
const lists = 'LIST ?versions; LIST ?prefix=';
const one = `"${hash('md5', 'one')}"`;
const bypass = 'x-amz-bypass-governance-retention: true';
const lock = (mode: string, year: number): string =>
  `x-amz-object-lock-mode: ${mode} | x-amz-object-lock-retain-until-date: ${year}-01-01T00:00:00.250Z`;
const retention = (mode: string, year: number): string =>
  `=<Retention><Mode>${mode}</Mode><RetainUntilDate>${year}-01-01T00:00:00.250Z</RetainUntilDate></Retention>`;
export const hold = (status: string): string => `=<LegalHold><Status>${status}</Status></LegalHold>`;
const lockByDefault =
  'PUT ?object-lock | =<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>' +
  '<Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>';

const nested = `PUT a | =one; PUT a/b | =two; GET a; GET a/b; ${lists}; LIST ?prefix=a/; LIST ?versions&prefix=a/b
  LIST ?versions&prefix=a; LIST ?delimiter=/; DELETE a; GET a; GET a/b; ${lists}`;
const nestedFirst = `PUT a/b | =one; GET a; HEAD a; PUT a | =two; GET a; GET a/b; ${lists}; LIST ?delimiter=/
  DELETE a; GET a; GET a/b; ${lists}; DELETE a/b; PUT a | =three; GET a; ${lists}`;
const slashes = `PUT x | =one; PUT /x | =two; GET x; GET /x; ${lists}; LIST ?versions&prefix=/x; LIST ?prefix=/x
    DELETE /x; GET x
  PUT c//d | =three; GET c//d; GET c/d; LIST ?prefix=c//; ${lists}`;
const folders = `PUT d/; GET d/; PUT e/ | =one; PUT e/ | =two; GET e/; GET e; ${lists}; DELETE e/; GET e/; ${lists}`;

/** Steps end with a line or a semicolon. */
export const fixedScripts: Readonly<Record<string, string>> = {
  'an object without a type, and a key below it': `PUT; PUT a | content-type: application/octet-stream | =one
    PUT a/b | =two; HEAD a; HEAD a/; GET a; GET a | range: bytes=0-0; ${lists}`,
  'a lock for the version null': `PUT; PUT k | =one; ${enable}; PUT k?legal-hold&versionId=null | ${hold('ON')}
    PUT k?retention&versionId=null | ${retention('GOVERNANCE', 2101)}; GET k`,
  buckets: `HEAD; GET k; DELETE k; ${lists}; GET ?versioning; DELETE; PUT; PUT; HEAD; PUT k | =one; DELETE; GET k
    DELETE k; DELETE; HEAD`,
  'a write without a bucket': 'PUT k | =one; HEAD; GET k',
  settings: `PUT; GET ?versioning; GET ?object-lock; GET ?encryption; GET ?ownershipControls; GET ?cors; GET ?website
    GET ?tagging; GET ?requestPayment; GET ?policy; GET ?publicAccessBlock; GET ?acl; GET ?notification
    GET ?replication
    GET ?logging; GET ?lifecycle; GET ?location; PUT ?tagging | ${tagging}; GET ?tagging; DELETE ?tagging
    GET ?tagging`,
  reads: `PUT
    PUT k | content-type: a/b | x-amz-meta-color: red | cache-control: no-cache | content-language: de | =one
    GET k; HEAD k
    PUT m | =one; GET m | range: bytes=1-1; GET m | range: bytes=1-; GET m | range: bytes=-1
    GET m | range: bytes=0-9; GET m | range: bytes=3-4
    HEAD m | range: bytes=1-1; GET m?partNumber=1; HEAD m?partNumber=1; GET m?partNumber=2; GET m?versionId=null
    PUT e; GET e; GET e | range: bytes=0-0; GET absent; HEAD absent; GET absent?versionId=null; DELETE absent; ${lists}
    DELETE m?versionId=null; GET m; PUT m | content-md5: ${hash('md5', 'other', 'base64')} | =one; GET m`,
  'IDs of another store': `PUT; PUT k | =one; GET k?versionId=${'1'.repeat(32)}
    GET k?versionId=11111111-1111-1111-1111-111111111111; GET k?versionId=odd
    DELETE k?versionId=${'1'.repeat(32)}; GET k; ${enable}; PUT k | =two; GET k?versionId=${'1'.repeat(32)}
    GET k?versionId=odd; DELETE k?versionId=odd; GET k`,
  conditions: `PUT; PUT k | if-none-match: * | =one; GET k | if-match: ${one}; GET k | if-match: "0"
    GET k | if-none-match: ${one}
    PUT k | if-none-match: * | =two; PUT k | if-match: "0" | =two; PUT k | if-match: ${one} | =two
    GET m | if-match: ${one}; PUT m | if-match: ${one} | =two
    ${enable}; PUT x | =one; PUT x | =two; GET x?versionId=$1 | if-match: ${one}; PUT x | if-none-match: * | =three
    DELETE x; PUT x | if-none-match: * | =four; DELETE x; PUT x | if-match: ${one} | =five`,
  versions: `PUT; PUT k | =one; ${enable}; GET ?versioning; GET k; PUT k | =two; GET k; GET k?versionId=null; ${lists}
    DELETE k; GET k; HEAD k; GET k?versionId=$2; HEAD k?versionId=$2; ${lists}; DELETE k; DELETE m; ${lists}
    DELETE k?versionId=$3; DELETE k?versionId=$2; GET k; DELETE k?versionId=$1; DELETE k?versionId=$1
    GET k?versionId=$1; GET k; ${lists}
    DELETE k?versionId=null; GET k; GET k?versionId=$1; GET k?versionId=null; ${lists}`,
  suspension: `PUT; ${enable}; PUT k | =one; ${suspend}; GET ?versioning; GET k; PUT k | =two; GET k; ${lists}
    DELETE k; GET k; GET k?versionId=null; ${lists}
    PUT k | =three; ${enable}; GET k; PUT k | =four; ${lists}; DELETE k?versionId=$2; GET k; ${lists}`,
  tags: `PUT; PUT k | content-type: a/b | x-amz-tagging: t=a%20b | =one; HEAD k; GET k?tagging
    PUT k?tagging | ${tagging}; HEAD k
    GET k?tagging; DELETE k?tagging; GET k?tagging
    GET m?tagging; PUT m?tagging | ${tagging}; ${enable}; PUT k | =two; PUT k | =three
    PUT k?tagging&versionId=$1 | ${tagging}; GET k?tagging
    GET k?tagging&versionId=$1; GET k?tagging&versionId=null; DELETE k?tagging&versionId=$1; DELETE k
    GET k?tagging; GET k?tagging&versionId=$3`,
  locks: `PUT | x-amz-bucket-object-lock-enabled: true; GET ?versioning; GET ?object-lock; ${suspend}
    PUT k | content-type: a/b | ${lock('GOVERNANCE', 2102)} | =one; HEAD k; GET k?retention; GET k?legal-hold
    DELETE k?versionId=$1
    PUT k?retention | ${retention('GOVERNANCE', 2103)}; HEAD k; PUT k?retention | ${retention('GOVERNANCE', 2101)}
    PUT k?retention | ${bypass} | ${retention('GOVERNANCE', 2101)}; PUT k?retention | ${retention('COMPLIANCE', 2104)}
    PUT k?retention | ${bypass} | =<Retention></Retention>; HEAD k; DELETE k?versionId=$1 | ${bypass}
    PUT m | ${lock('COMPLIANCE', 2102)} | =one; DELETE m?versionId=$2 | ${bypass}
    PUT m?retention | ${bypass} | ${retention('COMPLIANCE', 2101)}
    PUT x | x-amz-object-lock-legal-hold: ON | =one; HEAD x; GET x?retention; GET x?legal-hold; DELETE x?versionId=$3
    PUT x?legal-hold&versionId=$3 | ${hold('OFF')}; HEAD x; PUT x?retention | ${retention('GOVERNANCE', 2001)}
    DELETE x?versionId=$3
    PUT x | ${lock('GOVERNANCE', 2001)} | =one; DELETE m; PUT m | =two; ${lockByDefault}; GET ?object-lock
    PUT a | =one; HEAD a; DELETE`,
  'locks in a plain bucket': `PUT; PUT k | ${lock('GOVERNANCE', 2102)} | =one; PUT k | =one; GET k?retention
    PUT k?legal-hold | ${hold('ON')}
    ${lockByDefault}; ${enable}; PUT k | ${lock('GOVERNANCE', 2102)} | =one; PUT k | =two
    PUT k?retention | ${retention('GOVERNANCE', 2102)}; ${lockByDefault}`,
  uploads: `PUT; POST k?uploads | x-amz-meta-color: red | x-amz-tagging: t=1
    PUT k?uploadId=$1&partNumber=1 | =5MiB; PUT k?uploadId=$1&partNumber=2 | =end
    GET ?uploads&prefix=k; GET k; COMPLETE k?uploadId=$1; COMPLETE k?uploadId=$1; GET k; HEAD k?partNumber=1
    GET k?partNumber=2; GET k?partNumber=3; ${lists}
    POST m?uploads; DELETE m?uploadId=$2; DELETE m?uploadId=$2; PUT m?uploadId=$2&partNumber=1 | =one
    GET ?uploads&prefix=m
    POST m?uploads; PUT m?uploadId=$3&partNumber=1 | =one
    COMPLETE m?uploadId=$3 | =<Part><PartNumber>1</PartNumber><ETag>"${'0'.repeat(32)}"</ETag></Part>
    COMPLETE m?uploadId=$3; HEAD m?partNumber=1; ${lists}
    ${enable}; POST x?uploads; PUT x?uploadId=$4&partNumber=1 | =one; COMPLETE x?uploadId=$4; GET x; ${lists}`,
  'the marker null': `PUT; ${suspend}; PUT k | =one; DELETE k; ${enable}; PUT k | =two; ${suspend}; DELETE k; GET k
    ${enable}; DELETE k?versionId=null; GET k
    DELETE m; PUT m | =one; DELETE m; ${suspend}; DELETE m?versionId=$3; ${lists}`,
  'tags in a folder': `PUT; PUT b | =one; PUT a/b | =two; PUT a/c | x-amz-tagging: t=1 | =three; ${enable}
    PUT a/b?tagging&versionId=null | ${tagging}; GET b; GET a/b; DELETE a/c?tagging&versionId=null; GET a/c`,
  'a key as the prefix':
    'PUT; PUT k | =one; PUT kk | =two; LIST ?prefix=k&max-keys=1; POST kk?uploads; GET ?uploads&prefix=k',
  'a before versioning and a/b': `PUT; PUT a | =one; ${enable}; PUT a/b | =two; HEAD a; ${lists}; PUT a | =three
    ${lists}
    LIST ?max-keys=1; GET ?marker=a; GET ?marker=a/b; GET a?versionId=null`,
  encryption: 'PUT; PUT k | x-amz-server-side-encryption: AES256 | =one; GET k',
  'order of directories': `PUT; ${enable}; PUT a | =1; PUT a- | =2; PUT a- | =3; PUT a- | =4
    LIST ?versions&max-keys=2; ${lists}`,
  'a marker below the deleted version': `PUT; ${enable}; PUT k | =one; DELETE k; PUT k | =two
    DELETE k?versionId=$3; GET k; ${lists}`,
  'small parts':
    'PUT; POST k?uploads; PUT k?uploadId=$1&partNumber=1 | =one; PUT k?uploadId=$1&partNumber=2 | =two; COMPLETE k?uploadId=$1; GET k',
  pages: `PUT; PUT a/b | =1; PUT a/c | =2; PUT k | =3; PUT m | =4; LIST ?max-keys=1; LIST ?list-type=2&max-keys=2
    LIST ?delimiter=/&max-keys=1
    LIST ?versions&max-keys=2; GET ?marker=a/b; ${enable}; PUT k | =5; PUT k | =6; DELETE m; PUT x | =7
    LIST ?versions&max-keys=2; LIST ?max-keys=2
    LIST ?versions&delimiter=/; GET ?versions&key-marker=k; GET ?versions&key-marker=k&version-id-marker=$2
    GET ?versions&key-marker=k&version-id-marker=null
    DELETE k?versionId=$2; GET ?versions&key-marker=k&version-id-marker=$2; GET ?versions&prefix=k&key-marker=a`,
  encoding: `PUT; PUT s*r | =one; PUT s%2Ar | =two; GET s*r; GET s%2Ar; PUT d/%C3%A4%20%2B%26~ | =three; ${lists}
    GET ?encoding-type=url; GET ?versions&encoding-type=url; GET ?prefix=s*r`,
  ...Object.fromEntries(
    Object.entries({ 'a before a/b': nested, 'a/b before a': nestedFirst, slashes, folders }).flatMap(
      ([name, steps]) => [
        [name, `PUT; ${steps}`],
        [`${name} with versions`, `PUT; ${enable}; ${steps}`],
      ],
    ),
  ),
};
