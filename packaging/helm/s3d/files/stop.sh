#!/bin/sh
# Holds back the stop of this pod until the others of its role are up, and repair is done. $1 is `db` or `node`, and $2 the
# DNS name of the role's ready pods. Kubernetes ends the wait with the grace period.
#
# A probe can't do this: with podManagementPolicy Parallel, an update replaces a pod although one with a lower number is down.
set -u
role=$1
ready_pods=$2
id=${POD_NAME##*-}
if [ "$role" = db ]; then id=$((id + 1)); fi

# The name is gone when all pods of the role are being deleted or aren't ready. Then they must not wait for each other.
# Other failures of DNS say nothing about the pods.
none_is_ready() {
  node -e 'dns.lookup(process.argv[1], (error) => process.exit(error?.code === "ENOTFOUND" ? 0 : 1))' "$ready_pods"
}

unanswered=0
until [ -e "$(dirname "$S3D_CONFIG")/stop-now" ]; do
  s3d admin "$role" ok-to-stop "$id"
  case $? in
    0) exit 0 ;;
    # This pod's own server doesn't answer, or the image is older than the command.
    64 | 78) unanswered=$((unanswered + 1)) ;;
    *) unanswered=0 ;;
  esac
  if [ $unanswered -ge 3 ] || none_is_ready; then exit 0; fi
  sleep 5
done
