"""The three designs of the assignment, and which of them a student's file contains so far."""
from __future__ import annotations

import ast
import enum
import traceback

from errors import Failure


class Design(enum.Enum):
    """The members are in the order of the stages."""
    SERVER = "server"
    HUB = "hub"
    PEERS = "peers"

    @property
    def class_name(self) -> str:
        """The class that receives the requests."""
        return "Peer" if self is Design.PEERS else self.name.title()

    @property
    def founders(self) -> int:
        return 1 if self is Design.SERVER else 5


def _does_nothing(statement: ast.stmt) -> bool:
    return isinstance(statement, ast.Pass) or (isinstance(statement, ast.Expr)
                                               and isinstance(statement.value, ast.Constant))


def written_designs(source: str, filename: str) -> list[Design]:
    """Returns all designs except those that are missing, or whose on_request() is empty as in the starting file."""
    try:
        tree = ast.parse(source, filename)
    except (SyntaxError, ValueError) as error:
        raise Failure(f"{filename} is not valid Python:\n"
                      f"{''.join(traceback.format_exception_only(type(error), error)).rstrip()}") from None
    # The last definition of a name counts. An assignment such as `Hub = Base` has no methods to look into.
    definitions: dict[str, list[ast.stmt]] = {}
    for statement in tree.body:
        if isinstance(statement, ast.ClassDef):
            definitions[statement.name] = statement.body
        elif isinstance(statement, ast.Assign):
            definitions.update({target.id: [] for target in statement.targets if isinstance(target, ast.Name)})

    def is_written(design: Design) -> bool:
        if design.class_name not in definitions:
            return False
        methods = {each.name: each for each in definitions[design.class_name] if isinstance(each, ast.FunctionDef)}
        return "on_request" not in methods or not all(map(_does_nothing, methods["on_request"].body))

    if designs := list(filter(is_written, Design)):
        return designs
    raise Failure(f"there is nothing to run yet, because each on_request() in {filename} is empty or missing; begin "
                  "with stage 1")
