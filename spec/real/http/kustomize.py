# SPDX-License-Identifier: MIT
"""Checks that the parts of docs/deploy/kustomize refer to each other. Prints
what a kubelet would run and request, and the commands of Compose."""

import json

import yaml


def load(name):
    return list(yaml.safe_load_all(open("docs/deploy/" + name)))


peers, service, budget, members = load("kustomize/cluster/members.yaml")
pod = members["spec"]["template"]
assert (pod["metadata"]["labels"] == peers["spec"]["selector"]
        == service["spec"]["selector"]
        == budget["spec"]["selector"]["matchLabels"]
        == members["spec"]["selector"]["matchLabels"])
assert members["spec"]["serviceName"] == peers["metadata"]["name"]
assert 2 * budget["spec"]["maxUnavailable"] < members["spec"]["replicas"]
[spread] = pod["spec"]["topologySpreadConstraints"]
assert spread["minDomains"] == members["spec"]["replicas"]

# kubectl apply cannot change the other fields of an existing StatefulSet. The
# names also lead to the volumes of a former manifest, such as data-luaraft-1.
MUTABLE = {"replicas", "ordinals", "template", "updateStrategy",
           "persistentVolumeClaimRetentionPolicy"}
assert members["metadata"]["name"] == "luaraft"
assert members["spec"]["ordinals"] == {"start": 1}
assert members["spec"]["updateStrategy"] == {"type": "OnDelete"}
assert {key: value for key, value in members["spec"].items()
        if key not in MUTABLE} == {
    "serviceName": "luaraft-members",
    "podManagementPolicy": "Parallel",
    "selector": {"matchLabels": {"app.kubernetes.io/name": "luaraft"}},
    "volumeClaimTemplates": [{
        "metadata": {"name": "data"},
        "spec": {"accessModes": ["ReadWriteOnce"],
                 "resources": {"requests": {"storage": "10Gi"}}}}]}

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
for id in 1, 2, 3:  # as in the former file, whose clusters move to this one
    assert f"data{id}:/data" in compose["services"][f"member{id}"]["volumes"]
print(json.dumps({
    "arguments": arguments,
    "files": " ".join(secret["files"]),
    "live": container["livenessProbe"]["httpGet"]["path"],
    "ready": container["readinessProbe"]["httpGet"]["path"],
    "uris": ",".join("URI:" + uri for uri in certificate["spec"]["uris"]),
    "member": " ".join(compose["services"]["member1"]["command"]),
    "setup": compose["services"]["setup"]["command"][0].replace("$$", "$")}))
