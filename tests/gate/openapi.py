"""Compares /openapi.json with the gateway's table of routes and with its responses.

Usage: openapi.py TOP HTTP_PORT CLUSTER_DIR. The cluster has three nodes, and this program kills two of them.
"""
import http.client
import json
import re
import subprocess
import sys

import jsonschema

TOP, PORT, CLUSTER_DIR = sys.argv[1], int(sys.argv[2]), sys.argv[3]
OWN_HEADERS = ("ETag", "Gureum-Collection", "Gureum-Context", "Gureum-Heartbeat", "Gureum-Session", "Gureum-Time-Ms",
               "Gureum-TTL-Ms")
exercised = set()


def equals(text, expected, found):
    print(f"ok - {text}" if expected == found else f"not ok - {text}\n# expected {expected!r}\n# found {found!r}")


def send(method, target, body=None, headers=None):
    connection = http.client.HTTPConnection("127.0.0.1", PORT, timeout=120)
    connection.request(method, target, body, headers or {})
    return connection.getresponse()


DOCUMENT = json.load(send("GET", "/openapi.json"))


def resolve(node):
    if "$ref" not in node:
        return node
    _, _, kind, name = node["$ref"].split("/")
    return {**DOCUMENT["components"][kind][name], **{k: v for k, v in node.items() if k != "$ref"}}


def closed(schema):
    """The document allows new fields. This copy forbids them, so that the test finds a field that nobody described."""
    if isinstance(schema, list):
        return [closed(item) for item in schema]
    if not isinstance(schema, dict):
        return schema
    schema = dict(resolve(schema))
    for part in schema.pop("allOf", []):
        schema["properties"] = {**resolve(part)["properties"], **schema["properties"]}
    if "properties" in schema:
        schema.setdefault("additionalProperties", False)
    return {name: closed(value) for name, value in schema.items()}


def violations(schema, instance):
    return [error.message for error in jsonschema.Draft202012Validator(closed(schema)).iter_errors(instance)]


def narrow_integers(node):
    """Code generators give an integer 32 bits unless its format says otherwise."""
    if isinstance(node, dict):
        largest = max(node.get("enum", [node.get("maximum", 2**63)])) if node.get("type") == "integer" else 0
        if largest >= 2**31 and node.get("format") != "int64":
            yield node
        node = list(node.values())
    for child in node if isinstance(node, list) else []:
        yield from narrow_integers(child)


def described_routes():
    for path, operations in DOCUMENT["paths"].items():
        for method, operation in operations.items():
            parameters = map(resolve, operation.get("parameters", []))
            names = {p["name"] for p in parameters if p["in"] == "query" or p["name"] == "key"}
            yield method.upper(), re.sub(r"{\w+}$", "", path), " ".join(sorted(names))


def implemented_routes():
    source = ""
    for table in "http/http_route.c", "lab/lab.c":
        with open(f"{TOP}/src/gate/{table}") as file:
            source += file.read()
    common = re.search(r'#define REQUEST "(.*)"', source)[1]
    for method, path, options in re.findall(r'{"([A-Z]+)", "(/[^"]*)", PERMIT_\w+, \w+,\s*"[^"]*",([^}]*)}', source):
        takes = "".join(re.findall(r"\.takes = ([^,]*)", options))
        yield method, path, " ".join(sorted(re.findall(r"[a-z_]+", takes.replace("REQUEST", common))))


def conforms(method, target, status, body=None, headers=None):
    """Sends a request, checks the response against its description, and returns the response."""
    path = target.split("?")[0]
    template = next(t for t in DOCUMENT["paths"] if re.fullmatch(re.sub(r"{\w+}", ".+", t), path))
    responses = DOCUMENT["paths"][template][method.lower()]["responses"]
    exercised.add((method, template))
    response = send(method, target, body, headers)
    described = resolve(responses.get(str(status), responses["default"]) if status >= 400 else responses[str(status)])
    media_type = response.getheader("Content-Type", "").split(";")[0]
    content = described.get("content", {})
    problems = []
    if media_type not in content and "*/*" not in content and status not in (204, 304):
        problems.append(f"the content type {media_type} is not described")
    elif media_type == "application/json":
        response.json = json.load(response)
        problems += violations(content[media_type]["schema"], response.json)
    problems += [f"the header {name} is not described" for name in OWN_HEADERS
                 if response.getheader(name) and name not in described.get("headers", {})]
    equals(f"{method} {target[:50]} returns {status} as described", (status, []), (response.status, problems))
    return response


def keys():
    etag = conforms("PUT", "/kv/app%2F1?ttl=1000&w=3", 204, "one").getheader("ETag")
    conforms("PUT", "/kv/app/%FF?strict=1&local_quorum=1", 204, b"\xff")
    conforms("PUT", "/kv/app/1", 412, "two", {"If-None-Match": "*"})
    conforms("PUT", "/kv/app/2?explain=1&strict=1&ttl=1000", 200, "two")
    conforms("PUT", "/kv/" + "k" * 4097, 413, "")
    conforms("PUT", "/kv/app/1?ttl=0", 400, "")
    for target in "/kv/app/1?r=3&via=n1", "/kv/app/%FF", "/kv/app/1?explain=1", "/kv/none?explain=1":
        conforms("GET", target, 200)
    conforms("GET", "/kv/app/1", 304, headers={"If-None-Match": etag})
    conforms("GET", "/kv/app/2", 412, headers={"If-Match": etag})
    conforms("GET", "/kv/none", 404)
    token = conforms("PUT", "/kv/own", 204, "one", {"Gureum-Session": "new"}).getheader("Gureum-Session")
    for target, status in ("/kv/own?r=1", 200), ("/kv/none", 404), ("/counter/none", 404):
        conforms("GET", target, status, headers={"Gureum-Session": token})
    conforms("GET", "/kv/none", 421, headers={"Host": "elsewhere.example"})
    cursor = conforms("GET", "/kv?prefix=app/&limit=1", 200).json["cursor"]
    conforms("GET", f"/kv?values=1&cursor={cursor}", 200)
    for query in ("sort=1&limit=1&reverse=1&prefix=app/", "separator=/", "separator=/&values=1",
                  "prefix=app/&consistent=1", "prefix=app/&watcher=1"):
        conforms("GET", f"/kv?{query}", 200)
    conforms("GET", "/kv?consistent=1&limit=1", 400)
    conforms("POST", "/kv", 200, '["app/1", "none"]')
    entry = conforms("POST", "/kv", 200, '[{"base64": "YXBwL/8="}]').json["keys"][0]
    equals("a list of keys may have any bytes", {"base64": "/w=="}, entry.get("value"))
    for wrong in '[{}]', '[{"base64": 1}]', '[{"base64": "!"}]', '[{"base64": "YQ==", "more": 1}]':
        conforms("POST", "/kv", 400, wrong)
    conforms("PUT", "/renew?ttl=1000", 200, '["app/1", "none"]')
    conforms("PUT", "/renew?ttl=1000", 404, '["none"]')
    conforms("PUT", "/renew?ttl=1000&prefix=app/", 200)
    conforms("PUT", "/renew?ttl=1000&prefix=none/", 404)
    version = {"If-Match": conforms("PUT", "/kv/lease", 204, "me").getheader("ETag")}
    conforms("PUT", "/renew?ttl=1000", 200, '["lease"]', version)
    conforms("PUT", "/renew?ttl=1000", 412, '["lease"]', version)


def overridden_methods():
    put, delete = {"X-HTTP-Method-Override": "PUT"}, {"X-HTTP-Method-Override": "DELETE"}
    equals("a POST can stand for a PUT or DELETE", [204, 412, 200, 204, 404],
           [send("POST", "/kv/once", "1", {**put, "If-None-Match": "*"}).status,
            send("POST", "/kv/once", "2", {**put, "If-None-Match": "*"}).status,
            send("POST", "/renew?ttl=1000", '["once"]', put).status,
            send("POST", "/kv/once", None, delete).status, send("GET", "/kv/once").status])
    equals("no other request can", [405, 400, 400, 400, 404],
           [send("POST", "/kv/once", "1").status, send("GET", "/kv/once", None, put).status,
            send("PUT", "/kv/once", "1", delete).status,
            send("POST", "/kv/once", "1", {"X-HTTP-Method-Override": "GET"}).status, send("GET", "/kv/once").status])


def transactions():
    writes = [{"key": "a", "value": {"base64": "/w=="}, "ttl": 1000}, {"key": "b", "delete": True},
              {"key": "c", "value": "", "ttl": "keep"}]
    body = {"conditions": [{"key": "a", "exists": False}], "reads": ["a", "app/1"], "writes": writes}
    equals("the request is as described", [], violations(DOCUMENT["components"]["schemas"]["Transaction"], body))
    conforms("POST", "/txn", 200, json.dumps(body))
    conforms("POST", "/txn?via=n1", 412, json.dumps(body))
    conforms("POST", "/txn", 400, "[]")
    conforms("PUT", "/kv/large?ttl=1000", 204, "x" * 100000)
    conforms("POST", "/txn", 200, json.dumps({"reads": ["large", "none", "a"], "writes": writes}))


def mergeable_keys():
    conforms("PUT", "/kv/cart?causal=1", 204, "milk")
    conforms("GET", "/kv/cart", 200)
    conforms("PUT", "/kv/cart?causal=1&explain=1", 200, "eggs")
    context = conforms("GET", "/kv/cart", 300).json["context"]
    conforms("PATCH", "/counter/visits", 200, '{"add": 2}')
    conforms("PATCH", "/set/tags", 200, '{"add": ["a", "b"]}')
    conforms("PATCH", "/set/tags", 200, '{"remove": ["a"]}')
    conforms("GET", "/counter/tags", 409)
    conforms("PATCH", "/kv/tags", 409, '{"add": 1}')
    conforms("PATCH", "/kv/rate?ttl=600", 200, '{"add": 9223372036854775807}')
    conforms("PATCH", "/kv/rate", 400, '{"add": 1}')
    conforms("GET", "/kv?prefix=tags&consistent=1", 409)
    conforms("POST", "/kv", 200, '["cart", "visits", "tags"]')
    for key in "cart", "visits", "tags":
        conforms("GET", f"/kv/{key}?explain=1", 200)
        conforms("GET", f"/copies/{key}", 200)
    conforms("DELETE", "/kv/cart", 204, headers={"Gureum-Context": context})
    for target in "/counter/visits", "/set/tags":
        conforms("GET", target, 200)
        conforms("DELETE", target, 204)
        conforms("GET", target, 404)


def watch():
    conforms("PATCH", "/counter/app/visits", 200, '{"add": 2}')
    stream = conforms("GET", "/follow?prefix=app/", 200)
    events = []
    for event in (json.loads(line[5:]) for line in stream if line.startswith(b"data:")):
        events.append(event)
        if event["event"] == "ready":
            conforms("DELETE", "/kv/app/2", 204)
        if event["event"] == "deleted":
            break
    schema = DOCUMENT["components"]["schemas"]["Event"]
    equals("the events of a watch are as described", ({"begin", "put", "ready", "deleted"}, []),
           ({e["event"] for e in events}, [v for e in events for v in violations(schema, e)]))


def cluster_and_page():
    for target in ("/status /ring /where/app/1 /copies/app/1 /stats /stats/n2 /view /vnodes /healthz /readyz "
                   "/metrics / /openapi.json /page/main.js /load").split():
        conforms("GET", target, 200)
    token = {"Gureum-Token": conforms("GET", "/lab", 200).json["token"]}
    conforms("POST", "/load?rate=0", 200, headers=token)
    conforms("POST", "/lab/line?a=1&b=2&delay=0&loss=0", 200, headers=token)
    conforms("POST", "/lab?order=heal", 200, headers=token)
    conforms("POST", "/beside", 403)
    conforms("GET", "/playground/missing.js", 404)


def outage():
    for words in ["kill", "2", "3"], ["wait", "dead", "2"], ["wait", "dead", "3"]:
        subprocess.run([f"{TOP}/scripts/cluster.sh", *words, "--dir", CLUSTER_DIR], check=True, capture_output=True)
    conforms("PUT", "/kv/app/1", 503, "")
    conforms("PUT", "/renew?ttl=1000", 503, '["app/1"]')
    conforms("GET", "/kv?prefix=app/&consistent=1", 503)
    conforms("GET", "/readyz", 503)
    conforms("GET", "/status", 200)


equals("the document has exactly the routes and query parameters of the gateway", set(),
       set(described_routes()) ^ set(implemented_routes()))
equals("every integer has a small maximum or 64 bits", [], list(narrow_integers(DOCUMENT)))
for cases in keys, overridden_methods, transactions, mergeable_keys, watch, cluster_and_page, outage:
    cases()
equals("every operation was sent", set(),
       {(method.upper(), path) for path, operations in DOCUMENT["paths"].items() for method in operations} - exercised)
