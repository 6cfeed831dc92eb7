"""Stage 2 of "dynamo": what it adds to the earlier stages, or replaces in them (scripts/lab/layers.py)."""
from solution import Hub, Server, send  # noqa: F401
