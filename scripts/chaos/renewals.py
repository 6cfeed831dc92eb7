"""The times at which a lease was certainly there."""
from dataclasses import dataclass, field


@dataclass
class Renewals:
    """A renewal keeps the lease from its acknowledgement until one TTL after its sending, less the clocks' error."""
    ttl_s: float
    clock_error_s: float
    spans: list[tuple[float, float]] = field(default_factory=list)  # In the order of their beginnings.

    def acknowledge(self, sent: float, acknowledged: float) -> None:
        self.spans.append((acknowledged, sent + self.ttl_s - self.clock_error_s))

    def cover(self, start: float, end: float) -> bool:
        """Whether the lease was there from `start` to `end`, so that no read within that time may miss it."""
        reached = start
        for begins, ends in list(self.spans):
            if begins <= reached:
                reached = max(reached, ends)
        return reached > end
