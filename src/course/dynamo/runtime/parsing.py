"""Turns the words of a command into nodes, keys and values."""
from __future__ import annotations

import re

from errors import UsageError

VALUE_MAX = 2**31 - 1


def names(nodes: list[int]) -> str:
    return " ".join(f"n{node}" for node in nodes)


def parse_node(word: str, count: int) -> int:
    match = re.fullmatch(r"n?([0-9]{1,9})", word)
    if not match or not 1 <= int(match[1]) <= count:
        raise UsageError(f"'{word}' is not a node of this cluster (1 to {count})")
    return int(match[1])


def parse_groups(word: str, count: int) -> list[list[int]]:
    """The nodes that `word` does not list form one more group."""
    groups = [[parse_node(each, count) for each in part.split(",") if each] for part in word.split("/")]
    listed = [node for group in groups for node in group]
    if twice := [node for node in listed if listed.count(node) > 1]:
        raise UsageError(f"n{twice[0]} is named twice")
    groups = [group for group in (*groups, [node for node in range(1, count + 1) if node not in listed]) if group]
    if len(groups) < 2:
        raise UsageError(f"'{word}' does not split the nodes; name at least two groups, such as 1,2/3,4,5")
    return groups


def parse_key(word: str) -> str:
    if not re.fullmatch(r"[A-Za-z0-9]{1,16}", word):
        raise UsageError(f"'{word}' is not a key; in this assignment, a key has 1 to 16 ASCII letters and digits")
    return word


def parse_value(word: str) -> int:
    if not re.fullmatch(r"[0-9]{1,10}", word) or not 1 <= int(word) <= VALUE_MAX:
        raise UsageError(f"'{word}' is not a value; in this assignment, a value is a number from 1 to {VALUE_MAX}")
    return int(word)
