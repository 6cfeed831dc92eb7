"""Exits with 0 if a running Prometheus has data for every query of the dashboard and every series of the alert rules.

Usage: queries.py DEPLOY_DIR PROMETHEUS_PORT [PANEL COLOUR]
With PANEL, it checks only that the panel of that title has this colour.
"""
import json
import math
import re
import sys
import urllib.parse
import urllib.request

DEPLOY_DIR, PORT, *PANEL_AND_COLOUR = sys.argv[1:]


def api(path, **query):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"http://127.0.0.1:{PORT}/api/v1/{path}?{urllib.parse.urlencode(query)}") as response:
        return json.load(response)["data"]


def faults_of(expression, legend=""):
    series = api("query", query=expression)["result"]
    if all(math.isnan(float(s["value"][1])) for s in series):
        yield f"no data: {expression}"
    for label in re.findall(r"{{(\w+)}}", legend):
        if any(label not in s["metric"] for s in series):
            yield f"no label {label}: {expression}"


def dashboard_faults():
    with open(f"{DEPLOY_DIR}/grafana-dashboard.json") as file:
        dashboard = json.load(file)
    variable = next(v for v in dashboard["templating"]["list"] if v["name"] == "job")
    metric, label = re.fullmatch(r"label_values\((\w+), (\w+)\)", variable["query"]).groups()
    [job] = api(f"label/{label}/values", **{"match[]": metric})
    for target in (target for panel in dashboard["panels"] for target in panel["targets"]):
        expression = target["expr"].replace("$job", job).replace("$__rate_interval", "5m")
        yield from faults_of(expression, target.get("legendFormat", ""))


def rule_faults():
    """promtool's cases supply their own series, so they would not notice a misspelt name."""
    [group] = api("rules")["groups"]
    for rule in group["rules"]:
        if rule["health"] != "ok":
            yield f"{rule['name']} is {rule['health']}: {rule.get('lastError')}"
        for name in re.findall(r"gureum_[\w(|)]*\w", rule["query"]):
            yield from faults_of(f'{{__name__=~"{name}"}}')


def colour_faults(title, expected):
    with open(f"{DEPLOY_DIR}/grafana-dashboard.json") as file:
        [panel] = (panel for panel in json.load(file)["panels"] if panel["title"] == title)
    [series] = api("query", query=panel["targets"][0]["expr"].replace("$job", "gureum"))["result"]
    value = float(series["value"][1])
    steps = panel["fieldConfig"]["defaults"]["thresholds"]["steps"]
    colour = [step["color"] for step in steps if step["value"] is None or step["value"] <= value][-1]
    return [] if colour == expected else [f"{title} is {colour} at {value}"]


faults = colour_faults(*PANEL_AND_COLOUR) if PANEL_AND_COLOUR else [*dashboard_faults(), *rule_faults()]
sys.exit("\n".join(faults) if faults else 0)
