"""Prints the pod that Kubernetes would create from the StatefulSet, because `podman kube play` knows no StatefulSets.

Usage: pods.py FILE ORDINAL IP DIR    prints the pod, and unpacks DIR/secret.yaml into a directory for each volume
       pods.py FILE ORDINAL probes    prints each probe as a line: the container, and a Bash command
"""
import base64
import os
import sys

import yaml

with open(sys.argv[1]) as file:
    stateful_set = next(o for o in yaml.safe_load_all(file) if o["kind"] == "StatefulSet")
name = f"{stateful_set['metadata']['name']}-{sys.argv[2]}"
spec = stateful_set["spec"]["template"]["spec"]
FIELDS = {"metadata.name": name, "metadata.namespace": "default", "status.podIP": sys.argv[3]}


def probe_command(probe, ports):
    if "exec" in probe:
        # A script must fit on one line of the output, and Bash decodes $'...'.
        return " ".join("$'" + word.encode("unicode_escape").decode().replace("'", r"\'") + "'"
                        for word in probe["exec"]["command"])
    target = probe.get("httpGet") or probe["tcpSocket"]
    port = ports[target["port"]]
    if "tcpSocket" in probe:
        return f"exec 3<>/dev/tcp/127.0.0.1/{port}"
    assert target["scheme"] == "HTTPS"
    return (rf"printf 'GET {target['path']} HTTP/1.0\r\n\r\n' | openssl s_client -quiet -connect 127.0.0.1:{port} | "
            "head -n 1 | grep ' 200 '")


def unpack(volume, directory):
    """podman ignores fsGroup, so the files belong to the pod's user."""
    with open(f"{directory}/secret.yaml") as file:
        data = yaml.safe_load(file)["data"]
    path = f"{directory}/{volume['name']}"
    os.makedirs(path, exist_ok=True)
    os.chmod(path, 0o755)
    for item in volume["secret"].get("items") or [{"key": key, "path": key} for key in data]:
        with open(f"{path}/new", "wb") as file:
            file.write(base64.b64decode(data[item["key"]]))
            os.fchmod(file.fileno(), 0o400)
            os.fchown(file.fileno(), spec["securityContext"]["runAsUser"], -1)
        os.rename(f"{path}/new", f"{path}/{item['path']}")
    return {"name": volume["name"], "hostPath": {"path": path}}


probes = []
for container in spec["containers"]:
    for variable in container["env"]:
        if "valueFrom" in variable:
            variable["value"] = FIELDS[variable.pop("valueFrom")["fieldRef"]["fieldPath"]]
        variable["value"] = variable["value"].replace("$(POD)", name)
        container["args"] = [a.replace(f"$({variable['name']})", variable["value"]) for a in container.get("args", [])]
    # podman would publish every port on the host, and it needs systemd to run probes.
    ports = {port["name"]: port["containerPort"] for port in container.pop("ports")}
    probes += [f"{name}-{container['name']} {probe_command(container.pop(kind), ports)}"
               for kind in ("startupProbe", "readinessProbe", "livenessProbe") if kind in container]

if sys.argv[3:] == ["probes"]:
    print("\n".join(probes))
else:
    spec["volumes"] = [unpack(volume, sys.argv[4]) for volume in spec["volumes"]]
    spec["volumes"] += [{"name": claim, "persistentVolumeClaim": {"claimName": f"{claim}-{name}"}}
                        for claim in (t["metadata"]["name"] for t in stateful_set["spec"]["volumeClaimTemplates"])]
    yaml.safe_dump({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}, sys.stdout)
