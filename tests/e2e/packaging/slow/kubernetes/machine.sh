#!/bin/sh
# Turns a box into a Kubernetes of one machine. $1 is a folder on a disk, for all state and logs. The programs are on the PATH.
set -eu
folder=$1
machine=10.1.0.1
api=https://$machine:6443
cd "$folder"
mkdir -p logs/pods pod-logs volumes

start() { setsid --fork "$@" < /dev/null > "logs/$1.log" 2>&1; }

# Services are reached through the bridge. There is no default route, so nothing leaves the box.
ip link add pods address 02:00:00:00:00:01 type bridge
ip address add $machine/16 dev pods
ip link set pods up
ip route add 10.2.0.0/24 dev pods
echo 1 > /proc/sys/net/bridge/bridge-nf-call-iptables
update-alternatives --quiet --set iptables /usr/sbin/iptables-legacy
printf 'nameserver %s\nsearch cluster.local\noptions ndots:5\n' $machine > /etc/resolv.conf
# The kubelet doesn't start without a log of the kernel.
ln -s null /dev/kmsg
# A group competes for the processor like one thread, unless it is given more weight. This one holds a dozen servers.
echo 20480 > /sys/fs/cgroup/cpu/cpu.shares
# Without a group of their own, the many threads of Kubernetes would starve the pods.
mkdir /sys/fs/cgroup/cpu/kubernetes
echo $$ > /sys/fs/cgroup/cpu/kubernetes/cgroup.procs

mkdir cni
cat > cni/pods.conflist << END
{ "cniVersion": "1.0.0", "name": "pods", "plugins": [{
  "type": "bridge", "bridge": "pods", "isDefaultGateway": true, "hairpinMode": true,
  "ipam": { "type": "host-local", "subnet": "10.1.0.0/16" } }] }
END
cat > containerd.toml << END
version = 2
root = "$folder/containerd"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:latest"
disable_apparmor = true
restrict_oom_score_adj = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = "$folder/cni" }
END
start containerd --config containerd.toml

openssl genrsa -out accounts.key 2048 2> /dev/null
token=$(openssl rand -hex 16)
echo "$token,test,test,system:masters" > tokens
cat > kubeconfig << END
clusters: [{ name: test, cluster: { server: "$api", certificate-authority: "$folder/apiserver.crt" } }]
users: [{ name: test, user: { token: "$token" } }]
contexts: [{ name: test, context: { cluster: test, user: test } }]
current-context: test
END
start etcd --data-dir etcd --unsafe-no-fsync
start kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir . --advertise-address $machine \
  --token-auth-file tokens --authorization-mode RBAC --service-cluster-ip-range 10.2.0.0/24 \
  --service-account-issuer $api --service-account-key-file accounts.key --service-account-signing-key-file accounts.key \
  --kubelet-preferred-address-types InternalIP

# No registry can be reached, so the image that holds a pod's namespaces is made here.
mkdir -p pause/root
cp /bin/busybox pause/root/sleep
tar -C pause/root -cf pause/layer.tar sleep
cat > pause/config.json << END
{ "os": "linux", "architecture": "$(dpkg --print-architecture)", "config": { "Entrypoint": ["/sleep", "1000000"] },
  "rootfs": { "type": "layers", "diff_ids": ["sha256:$(sha256sum < pause/layer.tar | cut -d ' ' -f 1)"] } }
END
echo '[{ "Config": "config.json", "RepoTags": ["localhost/pause:latest"], "Layers": ["layer.tar"] }]' > pause/manifest.json
tar -C pause -cf pause.tar manifest.json config.json layer.tar

timeout 300 sh -c 'until ctr version && kubectl get --raw /readyz; do sleep 1; done' > logs/start.log 2>&1
ctr --namespace k8s.io images import pause.tar

# The machine must not count as lost when it is only busy.
start kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 \
  --service-account-private-key-file accounts.key --root-ca-file apiserver.crt --node-monitor-grace-period 1h
start kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0

# The kubelet insists on changing these settings, which are read-only in a box. It gets plain files in their place.
for setting in vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops kernel/keys/root_maxkeys kernel/keys/root_maxbytes; do
  echo 0 > "/run/${setting##*/}"
  mount --bind "/run/${setting##*/}" /proc/sys/$setting
done
cat > kubelet.yaml << END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
clusterDNS: [$machine]
clusterDomain: cluster.local
resolvConf: ""
oomScoreAdj: 0
failSwapOn: false
localStorageCapacityIsolation: false
evictionHard: { memory.available: 1Mi }
imageGCHighThresholdPercent: 100
podLogsDir: $folder/pod-logs
END
start kubelet --config kubelet.yaml --kubeconfig kubeconfig --root-dir "$folder/kubelet" --node-ip $machine
# The kubelet deletes the log of a pod with the pod. A second link keeps it.
start sh -c 'while sleep 3; do cp --recursive --link --no-clobber pod-logs/. logs/pods; done'

# The zeros keep it from changing the settings of connection tracking.
start kube-proxy --kubeconfig kubeconfig --proxy-mode iptables --cluster-cidr 10.1.0.0/16 --oom-score-adj 0 \
  --conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0

# Answers are cached for 30 seconds, also negative ones, as in many clusters.
cat > Corefile << END
cluster.local {
  bind $machine
  errors
  kubernetes {
    kubeconfig $folder/kubeconfig test
    ttl 30
  }
  cache 30
}
. {
  bind $machine
  template ANY ANY {
    rcode NXDOMAIN
  }
}
END
start coredns -conf Corefile

# A volume whose claim is deleted isn't used again, so a new claim always gets an empty one.
{
  cat << END
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: { name: local, annotations: { storageclass.kubernetes.io/is-default-class: "true" } }
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
END
  for number in $(seq 100); do
    mkdir "volumes/$number"
    cat << END
---
apiVersion: v1
kind: PersistentVolume
metadata: { name: local-$number }
spec:
  storageClassName: local
  capacity: { storage: 1Ti }
  accessModes: [ReadWriteOnce]
  local: { path: $folder/volumes/$number }
  nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [{ key: kubernetes.io/hostname, operator: Exists }] }] } }
END
  done
} | kubectl create --filename - > /dev/null

kubectl wait --timeout 300s --for create node/box
kubectl wait --timeout 300s --for condition=Ready node/box
timeout 300 sh -c 'until getent hosts kubernetes.default.svc; do sleep 1; done'
