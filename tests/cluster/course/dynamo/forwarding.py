"""A correct store in which a key's first reachable replica coordinates. It is appended to the reference solution."""
from solution import NO_ROW, OVERDUE_MS, Operation, Peer, Request, Round, send


class Relay:
    """Stands in for env, and returns the result of a forwarded request to the node that received it."""

    def __init__(self, env):
        self.env, self.origins = env, {}

    def __getattr__(self, name):
        return getattr(self.env, name)

    def reply(self, request_id, value=0):
        send(self.env, self.origins.pop(request_id), "result", request_id, value)


class Peer(Peer):
    def __init__(self, env, node_id, members):
        super().__init__(Relay(env), node_id, members)
        self.offers = {}

    def on_request(self, request):
        self.offer(request, [*self.replicas(request.key), self.id])

    def offer(self, request, candidates):
        self.offers[request.id] = request, candidates[1:]
        send(self.env, candidates[0], "forward", request.id, request.operation, request.key, request.value)
        self.env.set_timer(("offer", request.id), OVERDUE_MS)

    def on_timer(self, name):
        if isinstance(name, tuple):
            self.offer(*self.offers[name[1]])
        else:
            super().on_timer(name)

    def on_forward(self, sender, request_id, operation, key, value):
        send(self.env, sender, "accepted", request_id)
        self.env.origins[request_id] = sender
        self.begin(Round(Request(request_id, Operation(operation), key, value), "read", NO_ROW))

    def on_accepted(self, sender, request_id):
        del self.offers[request_id]
        self.env.cancel_timer(("offer", request_id))

    def on_result(self, sender, request_id, value):
        self.env.env.reply(request_id, value)
