"""A student's file for run_cases.py. The key of a request names what the peer does. The other designs are unwritten."""
import time


class Server:
    def on_request(self, request):
        """As in the starting file."""


class Hub:
    def on_request(self, request):
        pass


class Peer:
    def __init__(self, env, node_id, members):
        self.env, self.members, self.asked = env, members, None

    def on_request(self, request):
        self.asked = request.id
        if (result := getattr(self, request.key)(request.value)) is not None:
            self.env.reply(request.id, result)

    def write(self, value):
        self.env.disk_truncate(0)
        self.env.disk_write(0, b"%d" % value)
        return 0

    def sync(self, value):
        self.env.disk_sync()
        return 0

    def read(self, value):
        return int(self.env.disk_read() or 0)

    def count(self, value):
        return len(self.members)

    def talk(self, value):
        print("printed", "구름")
        self.env.note("noted")
        self.env.send(2, b"", "labelled")
        return 0

    def race(self, value):
        """The reply is 1 if the slow answer of n3, by way of n2, comes before the timer. Otherwise it is 2."""
        self.env.send(2, b"relay")
        self.env.set_timer("overdue", 10)

    def rally(self, value):
        """The timer must expire although the messages never end."""
        self.env.send(2, b"ball")
        self.env.set_timer("overdue", 50)

    def divide(self, value):
        return 1 // value

    def stray(self, value):
        self.env.send(99, b"")

    def spin(self, value):
        while True:
            pass

    def on_message(self, sender, data):
        if data == b"relay":
            self.env.send(3, b"work")
        elif data == b"work":
            time.sleep(0.2)
            self.env.send(1, b"answer")
        elif data == b"answer":
            self.env.cancel_timer("overdue")
            self.env.reply(self.asked, 1)
        elif data == b"ball":
            self.env.send(sender, data)

    def on_timer(self, name):
        self.env.reply(self.asked, 2)

    def on_members(self, members):
        self.members = members

    def suspects(self):
        return {4}
