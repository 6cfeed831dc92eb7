"""Answers the requests of src/course/bridge/bridge.c with a student's Python file.

This module uses no process, thread or signal, so any host can run it. The assignment's folder `python` must be in
sys.path, and every run of a check needs a new Session. docs/course/internals.md describes the protocol.
"""
from __future__ import annotations

import __future__
import builtins
import contextlib
import importlib
import importlib.util
import io
import json
import os
import re
import sys
import traceback
from types import CodeType, FrameType, FunctionType, ModuleType
from typing import Any, Callable, Iterable, NoReturn, get_type_hints

from bridge_values import Convert, RuleError, brief, decoder, encoder

Handler = Callable[..., list[Any]]  # takes the values of a request, and returns those of the reply
NoneType = type(None)

RETURNED, REUSABLE, CRASHED, ENDLESS = range(4)
FRAMES_SHOWN = 5
UNREPEATABLE_MODULES = ("datetime", "random", "secrets", "time", "uuid")

_from_json = json.JSONDecoder().raw_decode


def _to_json(values: list[Any]) -> str:
    """A reply has only lists, ints and strings of hexadecimal digits. For those, repr() is twice as fast as json."""
    return repr(values).replace("'", '"')


def _compile(source: str, filename: str) -> CodeType:
    """Python 3.14 defers annotations. Without the flag, older versions would reject a name that is defined later."""
    code: CodeType = compile(source, filename, "exec", __future__.annotations.compiler_flag, dont_inherit=True)
    return code


class _Unrepeatable:
    """Stands in for a module that reads the real clock or real randomness. Importing it is harmless; a call fails."""
    __all__ = ()

    def __init__(self, name: str, rule: str) -> None:
        self._name, self._rule = name, rule

    def __getattr__(self, name: str) -> _Unrepeatable:
        return _Unrepeatable(f"{self._name}.{name}", self._rule)

    def __call__(self, *arguments: object, **keywords: object) -> NoReturn:
        raise RuleError(f"Your code is not deterministic, because it calls {self._name}(). {self._rule}")


class Glue:
    """Connects the requests to the student's functions. A module NAME_glue can define a subclass of the same name."""
    RULE = "A result may depend only on the arguments. Keep no state in global variables."
    REPEATED_CALLS = 200

    def __init__(self, api: ModuleType, student: ModuleType, session: Session) -> None:
        self.api, self.student, self.session = api, student, session
        self.missing: list[str] = []

    def decoder(self, kind: Any) -> Convert:
        return decoder(kind)

    def handlers(self, start: ModuleType) -> dict[str, Handler]:
        """The starting file declares the functions and their types, so the student's annotations do not matter."""
        declared = {name: value for name, value in vars(start).items()
                    if isinstance(value, FunctionType) and value.__module__ == start.__name__}
        self.missing = [name for name in declared if not hasattr(self.student, name)]
        if len(self.missing) < len(declared):
            vars(self.student).update({name: declared[name] for name in self.missing})
        self.require(self.student, declared)
        return {name: self._handler(name, get_type_hints(function)) for name, function in declared.items()}

    @staticmethod
    def require(owner: object, names: Iterable[str]) -> None:
        if missing := [name for name in names if not callable(getattr(owner, name, None))]:
            raise RuleError(f"The file does not define {', '.join(missing)}. Keep the names of the starting file.")

    def _handler(self, name: str, types: dict[str, Any]) -> Handler:
        function, result_type = getattr(self.student, name), types.pop("return")
        decoders = [self.decoder(kind) for kind in types.values()]
        encode_result = encode_first = None
        if result_type is not NoneType:
            encode_result = encoder(result_type, f"The result of {name}()")
        if name in getattr(self.api, "MUTATORS", ()):
            encode_first = encoder(next(iter(types.values())), f"The first argument of {name}()")

        def handle(*values: Any) -> list[Any]:
            arguments = [decode(value) for decode, value in zip(decoders, values)]
            result = function(*arguments)
            reply = [encode_first(arguments[0])] if encode_first else []
            if encode_result:
                reply.append(encode_result(result))
            elif result is not None and result != arguments[0]:
                raise RuleError(f"{name}() must change its first argument in place, but it returned {brief(result)}.")
            return reply

        return handle


class Session:
    """`filename` appears in messages. `error` explains why the file is rejected, or is ""."""

    def __init__(self, assignment: str, source: str, filename: str) -> None:
        self._lines, self._filename = source.split("\n"), filename
        self.calls, self.error, self._printed = 0, "", False
        self.missing: list[str] = []  # the functions that the starting file's stubs replace
        api, own_glue = importlib.import_module(f"{assignment}_api"), f"{assignment}_glue"
        glue: type[Glue] = importlib.import_module(own_glue).Glue if importlib.util.find_spec(own_glue) else Glue
        self._rule, self._repeated_calls = glue.RULE, glue.REPEATED_CALLS
        with open(os.path.join(os.path.dirname(str(api.__file__)), "start.py"), encoding="utf-8") as file:
            start = self._load("start", _compile(file.read(), file.name))
        self._pure = vars(start).keys()  # The requests that a glue adds, such as the events of Raft, have state.
        try:
            self._code = _compile(source, filename)
            student = self.load_student()
            first, twin = glue(api, student, self), glue(api, student, self)
            self._handlers, self._twins = first.handlers(start), twin.handlers(start)
            self.missing = first.missing
        except BaseException as error:  # The student's code may also call exit().
            self.error = self.explain(error)

    def load_student(self, **replaced: object) -> ModuleType:
        """Runs the file in a new module, as a new process would. The arguments replace built-in names."""
        return self._load("student", self._code, **replaced)

    def _load(self, name: str, code: CodeType, **replaced: object) -> ModuleType:
        def import_module(module: str, *rest: Any, **keywords: Any) -> object:
            if module in UNREPEATABLE_MODULES:
                return _Unrepeatable(module, self._rule)
            return __import__(module, *rest, **keywords)

        loaded = sys.modules[name] = ModuleType(name)  # dataclasses and pickle look a class up through its module.
        vars(loaded)["__builtins__"] = {**vars(builtins), "__import__": import_module, "exit": sys.exit,
                                        "print": self._print, **replaced}
        exec(code, vars(loaded))
        return loaded

    def _print(self, *values: object, **options: Any) -> None:
        self._printed = True
        print(*values, **options)

    def handle(self, line: str) -> str:
        """Returns the reply to one request, without a line feed."""
        if self.error:
            return failure(CRASHED, self.error)
        name, *values = _from_json(line)[0]
        self.calls, self._printed = self.calls + 1, False
        try:
            reply = self._handlers[name](*values)
            if self.calls <= self._repeated_calls and not self._repeats(name, values, reply):
                raise RuleError(f"Your code is not deterministic: {name}() ran twice with the same input, and acted "
                                f"differently. {self._rule}")
            reusable = name in self._pure and not self._printed and self.calls > self._repeated_calls
            return _to_json([REUSABLE if reusable else RETURNED, *reply])
        except BaseException as error:
            return failure(CRASHED, self.explain(error))

    def _repeats(self, name: str, values: list[Any], reply: list[Any]) -> bool:
        """The twin shares only the student's module, so it diverges if the code keeps state there."""
        with contextlib.redirect_stdout(io.StringIO()), contextlib.redirect_stderr(io.StringIO()):
            try:
                return self._twins[name](*values) == reply
            except Exception:
                return False

    def locate(self, frames: Iterable[tuple[FrameType, int]]) -> str:
        """Describes the student's frames, each on a new line. The innermost frame must come first."""
        own = [(frame.f_code.co_name, number or frame.f_code.co_firstlineno) for frame, number in frames
               if frame.f_code.co_filename == self._filename]
        return "".join(f"\n  in {name} at {self._filename}:{number}: {self._lines[number - 1].strip()}"
                       for name, number in list(dict.fromkeys(own))[:FRAMES_SHOWN])

    def explain(self, error: BaseException) -> str:
        if isinstance(error, SyntaxError) and error.filename == self._filename:
            return f"{self._filename}:{error.lineno}: {type(error).__name__}: {error.msg}\n{error.text or ''}".rstrip()
        text = str(error) if isinstance(error, RuleError) else f"{type(error).__name__}: {error}".removesuffix(": ")
        if isinstance(error, ModuleNotFoundError):
            text += ". Your file may import only its assignment's interface and the standard library."
        text = re.sub(r" at 0x[0-9a-f]+>", ">", text)  # An address would differ when the run is repeated.
        return text[:1000] + self.locate(reversed(list(traceback.walk_tb(error.__traceback__))))


def failure(status: int, message: str) -> str:
    return _to_json([status, message.encode(errors="replace").hex()])
