import assert from 'node:assert/strict';
import type { Recipe } from './recipe.ts';
import type { Terminal } from './terminal.ts';

export const velero: Recipe = {
  name: 'velero',
  page: 'docs/reference/applications.md',
  headings: ['Velero'],
  needs: {
    conda: { etcd: 'etcd', 'kube-apiserver': 'kubernetes-server', kubectl: 'kubernetes-client' },
    named: { VELERO: 'velero', VELERO_PLUGIN_FOR_AWS: 'plugin' },
  },
  version: "velero version --client-only | grep -o 'v[0-9][0-9.]*'; kube-apiserver --version",
  async run(terminal) {
    await startKubernetes(terminal);
    await terminal.next();
    // Velero must find the key and the CA in what the installation has stored.
    await terminal.shell('unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY AWS_CA_BUNDLE AWS_ENDPOINT_URL');
    await startServer(terminal);
    await terminal.shell(`
      kubectl create namespace shop
      kubectl -n shop create configmap prices --from-literal tea=3`);
    await terminal.next();
    assert.equal(await phaseOf(terminal, 'backup'), 'Completed');
    await terminal.shell('kubectl -n shop delete configmap prices');
    await terminal.next();
    assert.equal(await phaseOf(terminal, 'restore'), 'Completed');
    assert.equal(await terminal.shell('kubectl -n shop get configmap prices -o jsonpath={.data.tea}'), '3');
    await terminal.shell('velero backup delete shop --confirm');
    await terminal.until('test -z "$(kubectl -n velero get backups -o name)"');
  },
};

function phaseOf(terminal: Terminal, kind: string): Promise<string> {
  return terminal.shell(`kubectl -n velero get ${kind} -o 'jsonpath={.items[0].status.phase}'`);
}

/** Starts the API server of Kubernetes. There is no kubelet, so no pod runs. */
async function startKubernetes(terminal: Terminal): Promise<void> {
  await terminal.shell(`
    openssl genrsa -out accounts.key 2048
    echo 'recipe-token,admin,1,system:masters' > tokens.csv
    kubectl config set-cluster local --server https://127.0.0.1:6443 --certificate-authority "$PWD/certs/apiserver.crt"
    kubectl config set-credentials admin --token recipe-token
    kubectl config set-context local --cluster local --user admin
    kubectl config use-context local`);
  await terminal.serve('etcd --data-dir etcd', 'curl -fs http://127.0.0.1:2379/health');
  await terminal.serve(
    `kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir certs --token-auth-file tokens.csv \\
      --bind-address 127.0.0.1 --advertise-address 127.0.0.1 --endpoint-reconciler-type none \\
      --service-cluster-ip-range 10.0.0.0/24 --service-account-issuer local \\
      --service-account-key-file accounts.key --service-account-signing-key-file accounts.key`,
    'kubectl get --raw /readyz',
  );
}

/** Does what the pod of Velero's deployment would do: provides plugin and secret as files, and runs the server. */
async function startServer(terminal: Terminal): Promise<void> {
  await terminal.shell(`
    mkdir plugins scratch
    cp bin/plugin plugins/velero-plugin-for-aws
    kubectl -n velero get secret cloud-credentials -o jsonpath={.data.cloud} | base64 -d > cloud`);
  await terminal.serve(
    'AWS_SHARED_CREDENTIALS_FILE=$PWD/cloud TMPDIR=$PWD/scratch velero server --plugin-dir plugins',
    `test "$(kubectl -n velero get backupstoragelocation default -o jsonpath={.status.phase})" = Available`,
  );
}
