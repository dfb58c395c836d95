import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { appendFile } from 'node:fs/promises';
import { ldapNames, prepareSlapd } from '../harness/ldap_server.ts';
import { configOf } from './page.ts';
import type { Recipe } from './recipe.ts';
import type { Terminal } from './terminal.ts';

const page = 'docs/use/sign-in.md';

/** Starts a store with the config of the page. Its providers are on loopback, in the recipe's own network. */
async function startStore(terminal: Terminal): Promise<void> {
  const config = configOf(page)
    .replace('https://login.example.com', 'http://127.0.0.1:8080')
    .replace('ldap.example.com', '127.0.0.1:6636')
    .replace('ldap-ca.pem', terminal.path('slapd/ca.pem'))
    .replace('kubernetes.default.svc/', '127.0.0.1:6443/')
    .replaceAll('/var/run/secrets/kubernetes.io/serviceaccount', terminal.path('pod'));
  await terminal.shell('s3d init -port 8543');
  await appendFile(terminal.path('config/server.toml'), `\n${config}\n`);
  const ready = 'curl -fs --cacert data/certs/ca.pem https://127.0.0.1:9543/health/write';
  await terminal.serve(`LDAP_BIND_PASSWORD=${ldapNames.lookupPassword} s3d`, ready);
  await terminal.shell('eval "$(s3d env)"; aws s3 mb s3://figures');
}

async function startProviders(terminal: Terminal): Promise<void> {
  const { command, args } = await prepareSlapd(terminal.path('slapd'));
  await terminal.serve(
    `node "$DRIVERS/sign_in_servers.ts" ${[command, ...args].map((word) => `'${word}'`).join(' ')}`,
    'test -s token; ss -Hltn | grep :6636',
  );
  await terminal.shell('export PASSWORD=password-of-ann');
}

const refusalOf = (terminal: Terminal, command: string): Promise<string> =>
  terminal.shell(`! ${command} 2>&1`);

const people: Recipe = {
  name: 'sign-in',
  page,
  headings: ['Company login', 'LDAP'],
  needs: {},
  version: 'aws --version',
  async run(terminal) {
    await startStore(terminal);
    await startProviders(terminal);
    assert.match(await terminal.next(), /figures/);
    assert.match(await refusalOf(terminal, 'aws s3 mb s3://of-ann'), /AccessDenied/);
    const asEve = 'AWS_ROLE_SESSION_NAME=eve AWS_WEB_IDENTITY_TOKEN_FILE=token-of-eve aws s3 ls';
    assert.match(await refusalOf(terminal, asEve), /no rights here.*canteen/);
    assert.match(await terminal.next(), /<SessionToken>/);
  },
};

const keycloak: Recipe = {
  name: 'sign-in-keycloak',
  page,
  headings: ['Company login'],
  needs: { named: { KEYCLOAK: 'keycloak' } },
  version: 'cat bin/keycloak/version.txt',
  async run(terminal) {
    await terminal.serve(
      `KC_BOOTSTRAP_ADMIN_USERNAME=admin KC_BOOTSTRAP_ADMIN_PASSWORD=password JAVA_OPTS_APPEND=-XX:TieredStopAtLevel=1 \\
        bin/keycloak/bin/kc.sh start-dev --db dev-mem --http-host 127.0.0.1`,
      'curl -fs http://127.0.0.1:8080/realms/master',
    );
    await startStore(terminal);
    await terminal.shell(`drive() { NODE_EXTRA_CA_CERTS=$AWS_CA_BUNDLE node "$DRIVERS/keycloak.ts" "$@"; }
      echo secret-of-the-client > data/oidc.secret; drive realm; drive token ann > token`);
    const inConsole = (name: string): Promise<string> => terminal.shell(`drive console ${name}`);
    for (const name of ['ann', 'max'])
      assert.match(await inConsole(name), /"admin":false.*AmazonS3ReadOnlyAccess/);
    assert.match(await inConsole('bob'), /"admin":true/);
    assert.match(await inConsole('eve'), /no rights here.*canteen/);

    assert.match(await terminal.next(), /figures/);
    assert.match(await refusalOf(terminal, 'aws s3 mb s3://of-ann'), /AccessDenied/);
    const as = (name: string, command: string): string =>
      `{ drive token ${name} > token; AWS_ROLE_SESSION_NAME=${name} aws ${command}; }`;
    assert.match(await terminal.shell(as('max', 's3 ls')), /figures/);
    assert.match(await refusalOf(terminal, as('bob', 'iam list-users')), /'realm_access.roles': none/);
    await terminal.shell('drive roles');
    assert.match(await terminal.shell(as('bob', 'iam list-users')), /Users/);
  },
};

const minioGo: Recipe = {
  name: 'sign-in-minio-go',
  page: 'docs/reference/iam.md',
  headings: ['Signing in with minio-go'],
  needs: { go: 'minio_sts' },
  version: `grep -o 'minio-go/v7 v[^ ]*' go.mod`,
  async run(terminal) {
    await startStore(terminal);
    await startProviders(terminal);
    for (const name of ['GOMODCACHE', 'GOCACHE']) {
      await terminal.shell(
        `export ${name}='${execFileSync('go', ['env', name], { encoding: 'utf8' }).trim()}'`,
      );
    }
    await terminal.shell(
      'cp "$DRIVERS"/minio_sts/go.{mod,sum} .; export GOPROXY=off GOTMPDIR=/tmp TMPDIR=/tmp',
    );
    assert.equal(await terminal.next(), '1 buckets\n1 buckets');
  },
};

/** Runs Kubernetes' API server without nodes, and plays the part of the kubelet: it asks for the tokens of pods. */
const kubernetes: Recipe = {
  name: 'sign-in-kubernetes',
  page,
  headings: ['Kubernetes service accounts'],
  needs: { debian: ['openssl'], conda: { 'kube-apiserver': 'kubernetes-server', etcd: 'etcd' } },
  version: 'kube-apiserver --version',
  async run(terminal) {
    await terminal.shell(`mkdir pod; openssl genrsa -out accounts.key 2048; echo root,root,0,system:masters > users.csv
      api() { curl -fsS --cacert pod/apiserver.crt -H 'Authorization: Bearer root' --json "$2" "https://127.0.0.1:6443/api/v1/$1"; }
      token() {
        api namespaces/shop/serviceaccounts '{"metadata": {"name": "'$1'"}}' > /dev/null
        api namespaces/shop/serviceaccounts/$1/token '{"spec": {"audiences": ['$2']}}' | jq -j .status.token
      }`);
    await terminal.serve(
      'etcd --data-dir etcd --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379',
      'curl -fs http://127.0.0.1:2379/health',
    );
    await terminal.serve(
      `kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir pod --bind-address 127.0.0.1 --advertise-address 127.0.0.1 \\
        --endpoint-reconciler-type none --authorization-mode RBAC --token-auth-file users.csv --service-account-key-file accounts.key \\
        --service-account-signing-key-file accounts.key --service-account-issuer https://kubernetes.default.svc.cluster.local`,
      'curl -fs --cacert pod/apiserver.crt https://127.0.0.1:6443/readyz',
    );
    await terminal.shell(`api namespaces '{"metadata": {"name": "shop"}}'; cp pod/apiserver.crt pod/ca.crt
      token s3d > pod/token; token backup '"s3d"' > backup; token web '"s3d"' > web`);
    await startStore(terminal);
    await terminal.next();
    await terminal.shell(
      'unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY; export AWS_ROLE_ARN=arn:aws:iam::123456789012:role/backup',
    );
    const upload = (token: string): string =>
      `AWS_ROLE_SESSION_NAME=${token.replace('/', '-')} AWS_WEB_IDENTITY_TOKEN_FILE=${token} aws s3 cp users.csv s3://figures/`;
    await terminal.shell(upload('backup'));
    assert.match(await refusalOf(terminal, upload('web')), /AccessDenied/);
    assert.match(await refusalOf(terminal, upload('pod/token')), /InvalidIdentityToken.*audience/);
  },
};

export const signInRecipes: readonly Recipe[] = [people, keycloak, minioGo, kubernetes];
