# SPDX-License-Identifier: MIT
#
# The check of scripts/platforms/kubernetes, in its namespaces.

set -eu
docs=$PWD/docs
cd "$HOME"
ip link set lo up

fail() {
  echo "FAILED: $1"
  kubectl get pods
  exit 1
}

# await WHAT COMMAND...: repeats COMMAND until it succeeds.
await() {
  what=$1 ends=$(($(date +%s) + 240))
  shift
  until "$@" > /dev/null 2>&1; do
    [ "$(date +%s)" -lt $ends ] || fail "expected $what"
    sleep 1
  done
  echo "ok: $what"
}

# set_ready ID True|False
set_ready() {
  kubectl patch pod "luaraft-$1" --subresource status --type merge -p \
    '{"status": {"phase": "Running", "conditions": [{"type": "Ready",
      "status": "'"$2"'", "lastTransitionTime": "2020-01-01T00:00:00Z"}]}}'
}

# is_new ID: whether the pod exists, and has the changed template.
is_new() {
  kubectl get pod "luaraft-$1" -o yaml | grep -q 'image: luaraft:next'
}

# Waits until the controller has seen the change, and the update was refused
# once more. Then fails if any of these pods is no longer the old one.
stay() {
  await "the controller to see the change" kubectl wait statefulset/luaraft \
    --for 'jsonpath={.status.observedGeneration}=2'
  : > update.log
  await "the budget to refuse an eviction" grep 'disruption budget' update.log
  for id in "$@"; do
    kubectl get pod "luaraft-$id" > /dev/null && ! is_new "$id" ||
      fail "expected pod $id to stay while another is down"
  done
}

openssl genrsa -out account.key 2048
token=$(openssl rand -hex 12)
echo "$token,admin,1,system:masters" > tokens
etcd --unsafe-no-fsync > etcd.log 2>&1 &
kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address 127.0.0.1 \
  --advertise-address 127.0.0.1 --endpoint-reconciler-type none --cert-dir . \
  --service-account-key-file account.key --service-account-issuer spec \
  --service-account-signing-key-file account.key --token-auth-file tokens \
  --disable-admission-plugins ServiceAccount \
  --service-cluster-ip-range 127.1.0.0/24 > api.log 2>&1 &
await "the server's certificate" test -s apiserver.crt
kubectl config set-cluster spec --server https://127.0.0.1:6443 \
  --certificate-authority apiserver.crt
kubectl config set-credentials spec --token "$token"
kubectl config set-context spec --cluster spec --user spec
kubectl config use-context spec
await "the API server" kubectl label namespace default \
  pod-security.kubernetes.io/enforce=restricted
kube-controller-manager --kubeconfig .kube/config --leader-elect=false \
  --controllers statefulset,disruption --secure-port 0 > controllers.log 2>&1 &

cp -R "$docs/deploy/kustomize" .
cd kustomize/cluster
mkdir tls
touch tls/ca.crt tls/member-1.crt tls/member-1.key
kubectl apply -k .
await "three pods" kubectl get pod luaraft-1 luaraft-2 luaraft-3
set_ready 1 False
set_ready 2 True
set_ready 3 True

kubectl set image statefulset/luaraft '*=luaraft:next'
sed -n '/^## Update/,/^### /p' "$docs/reference/kubernetes.md" |
  sed -n '/^```sh/,/^```$/{/^```/!p}' > update.sh
sh update.sh >> update.log 2>&1 &
stay 2 3
set_ready 1 True
await "a new pod 3" is_new 3
stay 1 2
set_ready 3 True
await "a new pod 2" is_new 2
stay 1
set_ready 2 True
await "a new pod 1" is_new 1
wait $!

# has_command TEXT: whether the pods' template has this command.
has_command() {
  [ "$1" = "$(kubectl get statefulset luaraft \
    -o 'jsonpath={.spec.template.spec.containers[0].command}')" ]
}

kubectl apply -k ../maintenance
await "idle pods" has_command '["sleep","infinity"]'
kubectl apply -k .
await "members again" has_command ''
