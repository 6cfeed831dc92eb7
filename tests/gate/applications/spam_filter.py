"""rspamd's Bayes classifier learns each mail in one transaction of about 400 keys. See applications_test.sh.

usage: spam_filter.py UNPACKED_PACKAGES PORT DNS_SERVER WORD_LIST
"""
import http.client
import json
import os
import random
import subprocess
import sys
import tempfile

from resp_client import PATIENCE_S, Redis, equals, soon

ROOT, PORT, DNS_SERVER, WORD_LIST = sys.argv[1:]
GATEWAY_PORT = int(os.environ["GATEWAY_PORT"])
MAILS = 200  # Of each class. With fewer, rspamd's default classifier gives no verdict.
WORDS_PER_MAIL = 108

# Only the classifier is configured, by the package's own file. The other modules would contact servers on the Internet.
CONFIG = f"""
options {{
    filters = "";
    disable_monitoring = true;
    url_tld = "$DBDIR/domains";
    tempdir = "$DBDIR";
    hs_cache_dir = "$DBDIR";
    dns {{ nameserver = ["{DNS_SERVER}"]; }}
}}
lang_detection {{ languages = "$SHAREDIR/languages"; }}
logging {{ type = "console"; level = "error"; }}
actions {{ reject = 15; }}
group "statistics" {{
    .include "$CONFDIR/scores.d/statistics_group.conf"
}}
redis {{ servers = "127.0.0.1:{GATEWAY_PORT}"; }}
worker "controller" {{ bind_socket = "127.0.0.1:{PORT}"; secure_ip = "127.0.0.1"; count = 1; }}
.include "$CONFDIR/statistic.conf"
"""


def start(directory):
    share = ROOT + "/usr/share/rspamd"
    paths = {"CONFDIR": ROOT + "/etc/rspamd", "LOCAL_CONFDIR": directory, "DBDIR": directory, "RUNDIR": directory,
             "SHAREDIR": share, "LUALIBDIR": share + "/lualib", "RULESDIR": share + "/rules"}
    with open(directory + "/domains", "w") as file:  # Compiling the full list of top-level domains takes long.
        file.write("org\n")
    with open(directory + "/rspamd.conf", "w") as file:
        file.write(CONFIG)
    return subprocess.Popen([ROOT + "/run/rspamd", "--no-fork", "--insecure", "--config", file.name,
                             *(f"--var={name}={path}" for name, path in paths.items())],
                            env={**os.environ, **paths, "LD_LIBRARY_PATH": ROOT + "/usr/lib/rspamd"})


def request(path, body=None):
    connection = http.client.HTTPConnection("127.0.0.1", int(PORT), timeout=PATIENCE_S)
    try:
        connection.request("POST" if body else "GET", path, body)
        return connection.getresponse().read().decode()
    except ConnectionRefusedError:
        return ""


def mail(vocabulary):
    return f"Content-Type: text/plain\r\n\r\n{' '.join(random.sample(vocabulary, WORDS_PER_MAIL))}\r\n"


def learn_and_classify():
    with open(WORD_LIST) as file:
        words = random.sample([word for word in file.read().split() if word.isascii() and word.isalpha()], 1000)
    vocabularies = {"spam": words[:500], "ham": words[500:]}
    store, replies = Redis(GATEWAY_PORT), []
    for number in range(MAILS):
        if number == MAILS // 2:
            subprocess.Popen(os.environ["KILL_NODE"])
        replies += [request("/learn" + kind, mail(vocabulary)) for kind, vocabulary in vocabularies.items()]
        if number == 0:
            keys = len(store("KEYS RS_*")) // 2
            equals(f"rspamd writes at least 400 keys for a mail ({keys})", True, keys >= 400)
    equals(f"it accepts {len(replies)} mails", [], [reply for reply in replies if '"success":true' not in reply])
    equals("and has learned each once", [str(MAILS)] * 2, store("HMGET RS learns_spam learns_ham"))
    for kind, vocabulary in vocabularies.items():
        symbols = json.loads(request("/checkv2", mail(vocabulary))).get("symbols", {})
        equals(f"it recognises new {kind}", ["BAYES_" + kind.upper()], list(symbols))


random.seed(1)
with tempfile.TemporaryDirectory() as temporary, start(temporary) as rspamd:
    try:
        assert soon(lambda: rspamd.poll() is not None or request("/ping")) and rspamd.poll() is None
        learn_and_classify()
    finally:
        rspamd.terminate()
