"""The HTTP parser, with responses that arrive in parts of every size."""
from gureum.runtime import run
from gureum.wire import Connection
from support import equals, raises

OK = b"HTTP/1.1 200 OK\r\n"
CHUNKED = OK + b"transfer-encoding: chunked\r\n\r\n3;name=x\r\na\r\n\r\nA\r\n0123456789\r\n0\r\n\r\n"
SIZED = OK + b'ETag:  W/"7" \r\nContent-Length: 6\r\n\r\na\r\n\r\nb'


class Script:
    def __init__(self, data, size):
        self.parts = (data[start:start + size] for start in range(0, len(data), size))

    async def receive(self, timeout):
        return next(self.parts, b"")


def parse(data, size=1 << 16):
    response = run(Connection(Script(data, size)).read_head(1))
    run(response.read_body(1))
    return response.body, response.version, response.will_close, bytes(response.connection.unread)


def is_refused(data):
    try:
        parse(data)
    except ConnectionError:
        return True
    return False


for name, data, expected in [
        ("a length", SIZED, (b"a\r\n\r\nb", "7", False, b"")),
        ("chunks", CHUNKED, (b"a\r\n0123456789", None, False, b"")),
        ("no body", b"HTTP/1.1 204\r\nConnection: Close\r\n\r\n", (b"", None, True, b"")),
        ("neither length nor chunks", b"HTTP/1.0 503 No\r\n\r\nsorry", (b"sorry", None, True, b""))]:
    equals(f"a response with {name} is read in parts of any size", {expected},
           {parse(data, size) for size in range(1, len(data) + 1)})
equals("no response that is cut short passes for a whole one", [],
       [data[:end] for data in (SIZED, CHUNKED) for end in range(len(data)) if not is_refused(data[:end])])
raises("another protocol is named", ConnectionError, "not HTTP", parse, b"-ERR unknown command\r\n\r\n")
raises("an endless head is refused", ConnectionError, "not HTTP", parse, OK + b"x" * (2 << 20))
