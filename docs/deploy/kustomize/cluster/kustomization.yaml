# SPDX-License-Identifier: MIT
#
# Starts a cluster with "kubectl apply -k": see docs/reference/kubernetes.md.

apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [members.yaml]
images: [{name: luaraft, newName: luaraft, newTag: latest}]
replicas: [{name: luaraft, count: 3}]
secretGenerator:
  - name: luaraft-tls
    files: [tls/ca.crt, tls/member-1.crt, tls/member-1.key]
    # The name stays, so that running pods get a renewed certificate.
    options: {disableNameSuffixHash: true}
