# SPDX-License-Identifier: MIT
"""Checks that the parts of docs/deploy/kubernetes.yaml refer to each other, and
prints what a kubelet would run and request."""

import json

import yaml

peers, service, budget, members = yaml.safe_load_all(
    open("docs/deploy/kubernetes.yaml"))
pod = members["spec"]["template"]
container = pod["spec"]["containers"][0]
assert (pod["metadata"]["labels"] == peers["spec"]["selector"]
        == service["spec"]["selector"]
        == budget["spec"]["selector"]["matchLabels"]
        == members["spec"]["selector"]["matchLabels"])
assert members["spec"]["serviceName"] == peers["metadata"]["name"]
assert 2 * budget["spec"]["maxUnavailable"] < members["spec"]["replicas"]
# kubectl apply cannot change the other fields of a StatefulSet of 1.5.0.
MUTABLE = {"replicas", "ordinals", "template", "updateStrategy"}
assert {key: value for key, value in members["spec"].items()
        if key not in MUTABLE} == {
    "serviceName": "luaraft-members",
    "podManagementPolicy": "Parallel",
    "selector": {"matchLabels": {"app.kubernetes.io/name": "luaraft"}},
    "volumeClaimTemplates": [{
        "metadata": {"name": "data"},
        "spec": {"accessModes": ["ReadWriteOnce"],
                 "resources": {"requests": {"storage": "10Gi"}}}}]}
spread = pod["spec"]["topologySpreadConstraints"][0]
assert spread["minDomains"] == members["spec"]["replicas"]
ports = {port["name"]: port["containerPort"] for port in container["ports"]}
probes = [container[kind + "Probe"]["httpGet"]
          for kind in ("startup", "liveness", "readiness")]
print(json.dumps({
    "wait": pod["spec"]["initContainers"][0]["command"][2],
    "arguments": " ".join(container["args"]).replace("$(NAMESPACE)", "default"),
    "probes": " ".join(
        f'"{one["scheme"]}://0.0.0.0:{ports[one["port"]]}{one["path"]}"'
        for one in probes)}))
