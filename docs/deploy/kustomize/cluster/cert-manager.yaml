# SPDX-License-Identifier: MIT
#
# An example of the secret luaraft-tls from cert-manager: see
# docs/reference/kubernetes.md. The issuer must put ca.crt into the secret.

apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: luaraft
spec:
  secretName: luaraft-tls
  issuerRef: {kind: Issuer, name: luaraft-ca}
  # "raft" is the name of the cluster.
  uris: ["urn:luaraft:raft:member:1", "urn:luaraft-id:any"]
  dnsNames: [luaraft, localhost] # only for HTTP clients
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA}
