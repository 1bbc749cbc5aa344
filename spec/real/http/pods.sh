# SPDX-License-Identifier: MIT
# shellcheck shell=bash
#
# Stands in for Kubernetes in kustomize_spec.lua. A pod is a process with a host
# name and a loopback address. Needs the variables arguments, files and ready.
# shellcheck disable=SC2154

ip link set lo up
top=$PWD replicas=3 prefix=luaraft- pids=()
for n in 1 2 3 4 5; do
  echo "127.0.1.$n luaraft-$n.luaraft-members.default.svc luaraft-$n member$n"
done > hosts
echo 127.0.1.1 localhost >> hosts # the tunnel
mount --bind hosts /etc/hosts

start_pods() {
  for n in $(seq "$replicas"); do
    mkdir -p "$top/volume-$n"
    if [ -n "${pids[n]}" ]; then
      continue
    elif [ "$overlay" = ../maintenance ]; then
      sleep infinity &
      pids[n]=$!
      continue
    fi
    local line=${arguments//=\/data/=$top/volume-$n}
    line=${line//=\/tls/=$top/secret}
    unshare -u sh -c "hostname $prefix$n
      exec luaraft ${line//\[::\]/127.0.1.$n}" 2>> "$top/log" &
    pids[n]=$!
  done
}

stop_pods() {
  for n in "$@"; do
    if [ -n "${pids[n]}" ]; then
      kill "${pids[n]}"
      wait "${pids[n]}" || true
      pids[n]=
    fi
  done
}

# probe POD PATH: waits until the probe passes.
probe() {
  until curl -fsk --noproxy '*' "https://$1:7101$2" > /dev/null; do
    sleep 0.1
  done
}

kubectl() {
  local n
  case $* in
    "apply -k "*)
      overlay=$3
      mkdir -p "$top/secret"
      # shellcheck disable=SC2086
      cp $files "$top/secret"
      ;;
    "delete pod -l "*) stop_pods 1 2 3 ;;
    "delete "*statefulset/luaraft\ secret/luaraft-tls)
      stop_pods 1 2 3
      rm -r "$top/secret"
      return
      ;;
    "delete "*pvc*)
      for n in 1 2 3 4 5; do
        if [[ $* = *data-luaraft-$n* ]]; then
          stop_pods $n
          rm -r "$top/volume-$n"
        fi
      done
      ;;
    scale*)
      replicas=$4
      stop_pods $(seq $((replicas + 1)) 5)
      ;;
    wait*) probe luaraft-1 "$ready" ;;
    port-forward*) return ;;
    exec*)
      n=$(grep -oP -m 1 '^exec (-i )?luaraft-\K.' <<< "$*")
      while [ "$1" != -- ]; do shift; done
      shift
      "${@//\/data/$top/volume-$n}"
      return
      ;;
    *) return 1 ;;
  esac
  start_pods
}
