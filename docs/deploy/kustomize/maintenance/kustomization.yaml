# SPDX-License-Identifier: MIT
#
# The same pods and volumes, but no member runs in them. Use it for luaraft
# restore and luaraft recover: see docs/reference/kubernetes.md.

apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../cluster]
patches:
  - target: {kind: StatefulSet, name: luaraft}
    # The readiness probe stays and fails, so that no client comes here.
    patch: |
      - {op: add, path: /spec/template/spec/containers/0/command, value: [sleep, infinity]}
      - {op: remove, path: /spec/template/spec/containers/0/args}
      # restore copies its input to a temporary file, and only the volume is writable.
      - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: TMPDIR, value: /data}}
      - {op: remove, path: /spec/template/spec/containers/0/startupProbe}
      - {op: remove, path: /spec/template/spec/containers/0/livenessProbe}
      - {op: replace, path: /spec/template/spec/terminationGracePeriodSeconds, value: 1}
