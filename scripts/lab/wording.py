"""Words the runner's messages, hints and diagrams for the student's language.

The checks are written in C, and use the names of the C interface. A Python student gets Python's names instead.
"""
from __future__ import annotations

import re
from dataclasses import dataclass, replace

from assignment import Language
from verdict import Verdict

ONLY_FOR_C = re.compile(r" In C, .*")  # the last part of a hint


def _renamed(c_prefix: str, python_prefix: str, names: str) -> dict[str, str]:
    return {c_prefix + name: python_prefix + name for name in names.split()}


_BOOLEANS = {"true": "True", "false": "False"}
_ENV = {"env_ function": "method of env",
        **_renamed("env_", "env.", "send now_ms set_timer cancel_timer random reply note "
                                   "disk_size disk_read disk_write disk_truncate disk_sync")}

# By assignment: what the checks write, and what a Python student reads. The other names are equal in both languages.
PYTHON_NAMES = {
    "clocks": _BOOLEANS,
    "dynamo": _ENV,
    "gossip": _BOOLEANS,
    "paxos": {"replied[]": "`replied`",
              **_renamed("PAXOS_", "ReplyKind.", "NO_REPLY PROMISE ACCEPTED REJECT"),
              **_renamed("PAXOS_", "ActionKind.", "WAIT SEND_ACCEPT CHOSEN RETRY")},
    "quorum": {**_BOOLEANS, **_renamed("QUORUM_", "Outcome.", "WAIT SUCCEED FAIL"),
               **_renamed("SEND_", "Send.", "NOTHING READ WRITE")},
    "raft": {**_ENV, **_renamed("env_", "env.", "refuse applied"), "raft_start": "Raft.__init__",
             **_renamed("raft_", "Raft.", "on_message on_timer on_request status")},
    "ring": {"out[": "result["},
    "vectors": {**_BOOLEANS, **_renamed("VECTOR_", "Order.", "EQUAL BEFORE AFTER CONCURRENT")},
}


@dataclass(frozen=True)
class Wording:
    """The default leaves every text as it is, which suits C."""
    assignment: str = ""
    language: Language = Language.C

    def text(self, text: str) -> str:
        if self.language is Language.C:
            return text
        text = ONLY_FOR_C.sub("", text)
        for c_name, python_name in PYTHON_NAMES.get(self.assignment, {}).items():
            text = re.sub(rf"\b{re.escape(c_name)}" + (r"\b" if c_name[-1].isalnum() else ""), python_name, text)
        return text

    def verdict(self, verdict: Verdict) -> Verdict:
        """The message of a crash quotes the student's own lines, which must stay as they are."""
        return replace(verdict, message=self.text(verdict.message)) if verdict.kind == "wrong_result" else verdict

    def page(self, html: str) -> str:
        """Changes only the text between the tags."""
        return re.sub(r"(?<=>)[^<]+", lambda text: self.text(text[0]), html)
