"""How a command reaches the supervisor, or starts it."""
from __future__ import annotations

import http.client
import json
import urllib.parse
from typing import Any, Sequence

from directory import Directory
from errors import Failure
from program import LOOPBACK, READY, spawn

COMMAND_S = 180


class NotRunning(Failure):
    pass


def send(directory: Directory, command: str, words: Sequence[str] = (), design: str = "", via: str = "") -> Any:
    """Returns the answer of supervisor.py."""
    if address := directory.address():
        query = urllib.parse.urlencode({"word": words, "design": design, "via": via}, doseq=True, errors="replace")
        connection = http.client.HTTPConnection(LOOPBACK, address.port, timeout=COMMAND_S)
        try:
            connection.request("POST", f"/{command}?{query}", headers={"Gureum-Token": address.token})
            response = connection.getresponse()
            if response.status == http.HTTPStatus.OK:
                return json.load(response)
        except (ConnectionError, http.client.HTTPException, ValueError):
            pass  # After a reboot, the port is closed or belongs to another program.
        finally:
            connection.close()
    raise NotRunning("the store is not running")


def start_supervisor(directory: Directory, port: int) -> None:
    process = spawn("--as-supervisor", str(directory.path), str(port))
    assert process.stdout
    complaint = ""
    for line in process.stdout:
        if (text := line.decode(errors="replace")).strip() == READY:
            return
        complaint += text
    raise Failure(complaint.strip() or "the background process has ended at once")
