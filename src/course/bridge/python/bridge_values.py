"""Converts between the JSON values of the protocol and the Python types of an assignment, as its annotations direct.

Grading converts millions of records. The converter of a dataclass is therefore compiled to a single expression.
"""
from __future__ import annotations

import dataclasses
import enum
import functools
from typing import Any, Callable, NoReturn, get_args, get_origin, get_type_hints

Convert = Callable[[Any], Any]

RECORDS_SHARED = 256


class RuleError(Exception):
    """The student's code has broken a rule. The argument is the text to show."""


def brief(value: object) -> str:
    text = repr(value)
    return text if len(text) <= 200 else f"{text[:200]}..."


@functools.cache
def _members(kind: Any) -> dict[str, Any]:
    return get_type_hints(kind)


def _compile(expression: str, **names: object) -> Convert:
    function: Convert = eval(f"lambda value: {expression}", names)
    return function


def decoder(kind: Any) -> Convert:
    if kind in (int, bool):
        return int if kind is int else bool
    container: Any = get_origin(kind)
    if container:
        item = decoder(get_args(kind)[0])
        return _compile("make(value)" if item is int else "make(map(item, value))", make=container, item=item)
    if issubclass(kind, enum.Enum):
        return {member.value: member for member in kind}.__getitem__
    members = [decoder(member) for member in _members(kind).values()]
    if kind.__dataclass_params__.frozen and all(decode is int for decode in members):
        create = functools.lru_cache(RECORDS_SHARED)(kind)
        return lambda values: create(*values)
    arguments = (f"value[{i}]" if decode is int else f"members[{i}](value[{i}])" for i, decode in enumerate(members))
    return _compile(f"kind({', '.join(arguments)})", kind=kind, members=members)


def encoder(kind: Any, what: str) -> Convert:
    """The encoder checks the type of a value, which `what` names. The C side checks ranges and lengths."""
    def refuse(value: object) -> NoReturn:
        raise RuleError(f"{what} must be of type {kind.__name__}, but is {brief(value)}.")

    if kind is int:
        return lambda value: int(value) if isinstance(value, int) else refuse(value)
    if kind is bool:
        return lambda value: int(value != 0) if isinstance(value, int) else refuse(value)
    if get_origin(kind):
        item = encoder(get_args(kind)[0], f"Each item of {what[0].lower()}{what[1:]}")
        return lambda values: list(map(item, values)) if isinstance(values, (list, tuple, set)) else refuse(values)
    if not dataclasses.is_dataclass(kind):
        return lambda value: value._value_ if isinstance(value, kind) else refuse(value)
    return _record_encoder(kind, refuse)


def _record_encoder(kind: Any, refuse: Convert) -> Convert:
    members = {name: encoder(member, f"The field {kind.__name__}.{name}") for name, member in _members(kind).items()}

    def refuse_record(value: object) -> NoReturn:
        fields = vars(value) if isinstance(value, kind) else refuse(value)
        raise RuleError(f"{kind.__name__} has no field `{min(fields.keys() - members)}`, and a new field would be lost "
                        f"after the call. The fields are: {', '.join(members)}.")

    items = ((f"value.{name} if type(value.{name}) is int else " if member is int else "") + f"_{name}(value.{name})"
             for name, member in _members(kind).items())
    is_valid = f"isinstance(value, kind) and len(value.__dict__) <= {len(members)}"
    return _compile(f"[{', '.join(items)}] if {is_valid} else refuse(value)", kind=kind, refuse=refuse_record,
                    **{f"_{name}": encode for name, encode in members.items()})
