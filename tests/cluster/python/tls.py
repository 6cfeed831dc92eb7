"""TLS and passwords. The gateway user `app` may write below app/, and `reader` may read."""
import os
import subprocess

import gureum
from support import DIR, GATEWAYS, TOP, connect, equals, raises

CA = os.environ["KV_TLS_CA"]
PASSWORD = "열려라 참깨:1"

admin = connect()
admin.put("other", "x")
equals("the variables of env are enough", "x", admin.get("other").text)
equals("a client does not print its password", False, (DIR / "keys/password").read_text().strip() in repr(admin))

app = connect([url.removeprefix("https://") for url in GATEWAYS], ca=CA, user="app", password=PASSWORD)
with app.watch("app/") as events, app.lock("app/lock"):
    app.update(["app/a"], lambda _: {"app/a": "1"}, receipts="app/receipts/")
    equals("a user with a prefix updates, locks and watches", "1", next(e for e in events if e.key == "app/a").text)
equals("such a user lists ranges, snapshots and states", (["app/a"], "1", "1"),
       (list(app.keys("app/", first="a", last="z", limit=1)), app.snapshot("app/")["app/a"],
        next(app.states("app/"))["app/a"]))
equals("bounds do not reach outside the prefix", [[], []],
       [list(app.keys("app/", first="other")), list(app.scan("app/", after="app/", reverse=True))])
for name, function in [("a range", lambda: list(app.keys(first="app/", last="app/z"))), ("a snapshot", app.snapshot),
                       ("a level", lambda: list(app.scan("ap", separator="/"))), ("states", app.states)]:
    raises(f"a wider prefix is refused for {name}", gureum.NotPermitted, "permission", function)
raises("the default receipts are outside that prefix", gureum.NotPermitted, "receipts=", app.update, ["app/a"], dict,
       id=17)
raises("a large value meets the refusal, not a broken pipe", gureum.NotPermitted, "permission", app.put, "other",
       bytes(5 << 20))
os.environ.update(KV_USER="reader", KV_PASSWORD=PASSWORD)
equals("a reader can take a snapshot", {"other": "x"}, connect().snapshot("other"))
raises("a reader cannot lock", gureum.NotPermitted, "permission", connect().lock, "lock")

raises("given gateways get no password from the environment", gureum.NotPermitted, "KV_PASSWORD", connect, GATEWAYS,
       ca=CA)
raises("a wrong password is named", gureum.NotPermitted, "password", connect, user="nobody", password="wrong")
raises("an unknown authority is named", gureum.Unavailable, "not trusted", connect, GATEWAYS, password=PASSWORD)
raises("a missing authority is named", gureum.Invalid, "No such file", connect, ca=DIR / "none.pem")
raises("a client without TLS is told of it", gureum.Unavailable, "https", connect, GATEWAYS[0].replace("https", "http"))

events, states = app.watch("app/"), app.states("app/")
subprocess.run([TOP / "scripts/cluster.sh", "certs", "user", "app", "--remove", "--dir", DIR / "keys"], check=True,
               capture_output=True)
raises("the watch of a removed user ends with the cause", gureum.NotPermitted, "password", list, events)
raises("so do its states", gureum.NotPermitted, "password", list, states)
