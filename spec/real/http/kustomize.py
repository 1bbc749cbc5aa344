# SPDX-License-Identifier: MIT
"""Checks that the parts of docs/deploy/kustomize refer to each other. Prints
what a kubelet would run and request, and the script of Compose's setup."""

import json

import yaml


def load(name):
    return list(yaml.safe_load_all(open("docs/deploy/" + name)))


*others, members = load("kustomize/cluster/members.yaml")
*checked, by_hand = load("kubernetes.yaml")  # see manifest.py
assert others == checked
for key in "serviceName", "selector", "podManagementPolicy", "updateStrategy":
    assert members["spec"][key] == by_hand["spec"][key], key
pod = members["spec"]["template"]
assert pod["metadata"] == by_hand["spec"]["template"]["metadata"]

[kustomization] = load("kustomize/cluster/kustomization.yaml")
[certificate] = load("kustomize/cluster/cert-manager.yaml")
[secret] = kustomization["secretGenerator"]
assert (pod["spec"]["volumes"][0]["secret"]["secretName"] == secret["name"]
        == certificate["spec"]["secretName"])

[container] = pod["spec"]["containers"]
[maintenance] = load("kustomize/maintenance/kustomization.yaml")
changes = yaml.safe_load(maintenance["patches"][0]["patch"])
volume = container["volumeMounts"][0]["mountPath"]
writable = {"name": "TMPDIR", "value": volume}
assert writable in [change.get("value") for change in changes]
arguments = " ".join(container["args"])
for variable in reversed(container["env"]):
    arguments = arguments.replace(
        f'$({variable["name"]})', variable.get("value", "default"))
[compose] = load("compose/compose.yaml")
print(json.dumps({
    "arguments": arguments,
    "files": " ".join(secret["files"]),
    "live": container["livenessProbe"]["httpGet"]["path"],
    "ready": container["readinessProbe"]["httpGet"]["path"],
    "uris": ",".join("URI:" + uri for uri in certificate["spec"]["uris"]),
    "setup": compose["services"]["setup"]["command"][0].replace("$$", "$")}))
