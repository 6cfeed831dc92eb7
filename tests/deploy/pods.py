"""Prints the pod that Kubernetes would create from the StatefulSet, because `podman kube play` knows no StatefulSets.

Usage: pods.py FILE ORDINAL IP        prints the pod
       pods.py FILE ORDINAL probes    prints each probe as a line: the container, and a Bash command
"""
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
    connect = f"exec 3<>/dev/tcp/127.0.0.1/{ports[target['port']]}"
    if "tcpSocket" in probe:
        return connect
    return rf"{connect} && printf 'GET {target['path']} HTTP/1.0\r\n\r\n' >&3 && head -n 1 <&3 | grep ' 200 '"


probes = []
for container in spec["containers"]:
    for variable in container["env"]:
        if "valueFrom" in variable:
            variable["value"] = FIELDS[variable.pop("valueFrom")["fieldRef"]["fieldPath"]]
        container["args"] = [a.replace(f"$({variable['name']})", variable["value"]) for a in container.get("args", [])]
    # podman would publish every port on the host, and it needs systemd to run probes.
    ports = {port["name"]: port["containerPort"] for port in container.pop("ports")}
    probes += [f"{name}-{container['name']} {probe_command(container.pop(kind), ports)}"
               for kind in ("startupProbe", "readinessProbe", "livenessProbe") if kind in container]
spec["volumes"] = [{"name": claim, "persistentVolumeClaim": {"claimName": f"{claim}-{name}"}}
                   for claim in (t["metadata"]["name"] for t in stateful_set["spec"]["volumeClaimTemplates"])]

if sys.argv[3:] == ["probes"]:
    print("\n".join(probes))
else:
    yaml.safe_dump({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}, sys.stdout)
