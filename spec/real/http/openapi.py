# SPDX-License-Identifier: MIT
"""openapi.py LEADER FOLLOWER - compares docs/openapi.yaml with two members.

Prints the statuses that each path answered with."""

import http.client
import json
import re
import sys
import urllib.parse

import jsonschema
import yaml

SCHEMA = "/usr/share/openapi-specification/schemas/v3.0/schema.yaml"

leader, follower = sys.argv[1:]
api = yaml.load(open("docs/openapi.yaml"), yaml.CSafeLoader)
jsonschema.Draft4Validator(yaml.load(open(SCHEMA), yaml.CSafeLoader)
                           ).validate(api)


def check_nullable(node):
    """OpenAPI 3.0.3 gives "nullable" a meaning only beside "type"."""
    if isinstance(node, dict):
        assert "nullable" not in node or "type" in node, node
        node = list(node.values())
    for inner in node if isinstance(node, list) else []:
        check_nullable(inner)


def resolve(node):
    if "$ref" not in node:
        return node
    _, _, kind, name = node["$ref"].split("/")
    return api["components"][kind][name]


def send(address, method, url, body=None, headers={}):
    connection = http.client.HTTPConnection(address, timeout=60)
    connection.request(method.upper(), url, body and json.dumps(body),
                       {"Content-Type": "application/json", **headers})
    return connection.getresponse()


def check_path(path, method, operation):
    statuses = []

    def check(address, query, body, headers={}):
        query += "&timeout=1min" if query else "?timeout=1min"
        response = send(address, method, path + query, body, headers)
        status, listed = str(response.status), operation["responses"]
        described = resolve(listed.get(status) or listed[status[0] + "XX"])
        kind = response.headers.get_content_type()
        value = (json.load(response) if kind == "application/json"
                 else response.read().decode())
        jsonschema.Draft4Validator({**described["content"][kind]["schema"],
                                    "components": api["components"]}
                                   ).validate(value)
        for name, header in described.get("headers", {}).items():
            if header.get("required", True):
                assert name in response.headers, name
        statuses.append(status)
        return value

    parameters = [resolve(one) for one in operation["parameters"]]
    query, headers = ({one["name"]: one["example"] for one in parameters
                       if one["in"] == place and "example" in one}
                      for place in ("query", "header"))
    body = (operation["requestBody"]["content"]["application/json"]["example"]
            if method == "post" else None)
    check(leader, "?" + urllib.parse.urlencode(query), body, headers)
    check(follower, "", body)
    message = check(leader, "?unknown", body)["message"]
    known = re.search(r"parameters (\S+), got", message)[1].split(",")
    assert set(known) == {one["name"] for one in parameters
                          if one["in"] == "query"}, message
    if body:
        check(leader, "", ["unknown"])
    if body and headers:
        check(leader, "", ["get", "other"], headers)
    return " ".join(statuses)


def check_batch(path, line):
    schemas = api["components"]["schemas"]
    connection = http.client.HTTPConnection(leader, timeout=60)
    connection.request("POST", path + "?timeout=1min",
                       json.dumps(schemas[line]["example"]) + "\n{}",
                       {"Content-Type": "application/x-ndjson"})
    answers = json.load(connection.getresponse())
    jsonschema.Draft4Validator({**schemas["batch_answers"],
                                "components": api["components"]}
                               ).validate(answers)
    assert [one["status"] for one in answers] == [200, 400], answers


check_nullable(api)
check_batch("/propose", "batch_command")
check_batch("/query", "batch_query")
served = json.load(send(leader, "get", "/x"))["message"].split(", got")[0]
assert set(re.findall(r"/[\w/]*", served)) == set(api["paths"]), served
print(json.dumps({path: check_path(path, method, operation)
                  for path, item in api["paths"].items()
                  for method, operation in item.items()}))
