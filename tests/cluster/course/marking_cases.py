"""The cases of marking_test.sh."""
from __future__ import annotations

import re
import sys
from dataclasses import replace

from assignment import TOP, Language, find_assignment
from bridge import Session
from code_size import lines_of_code
from grade import Grade, Options, Stop, run_checks
from gradebook import Item, gradebook_csv, gradescope_json, import_csv, notes
from portability import newer_syntax
from report import remarks
from roster import Roster
from variants import Mistake, read_mistakes, without_each_function
from verdict import Check, Stage, Verdict
from verify import incomplete_objection, lazy_objection, unguarded_rules, unproven_hints

VERDICTS = {"+": Verdict("passed", ""), "-": Verdict("wrong_result", ""), "c": Verdict("crash", "a crash"),
            "!": Verdict("wrong_result", "", violated="agreement"),
            "h": Verdict("wrong_result", "", hint="Now. From stage 4, later. From stage 5, last.")}
# Each source, with the first Python 3 that accepts it.
SYNTAX = {'''f"{m['a']:>{w}} \\" \\n {{#}} {'#'}"''': 9, 'f"""{m["a"]\n}"""': 9, "m[(*a, 1)], m[()]": 9,
          '''f"{f'{x:#x}'}" "a"''': 9, "match x:\n case 1: pass": 10, "m[*a]": 11, "try: f()\nexcept* E: pass": 11,
          'f"{m["a"]}"': 12, '''rf"{f'{m["a"]}'}"''': 12, '''f"{'\\n'.join(a)}"''': 12, 'f"{a +\n b}"': 12,
          'f"""{a # b\n}"""': 12, 'f"{a:{m["w"]}}"': 12, "type A = int": 12, "def f[T](a: T): pass": 12,
          "class A[T = int]: pass": 13, "try: f()\nexcept A, B: pass": 14, 't"{a}"': 14}


def equals(text: str, expected: object, actual: object) -> None:
    print(f"ok - {text}" if expected == actual else f"not ok - {text}: expected {expected!a}, got {actual!a}")


class ScriptedRunner:
    """Has a word for each stage, with a key of VERDICTS for each check. A digit after the key is its milestone."""

    def __init__(self, script: str) -> None:
        self._stages = script.split(" ")

    def checks(self) -> list[Check]:
        return [Check(0, stage, 1, 1, key, "", int(milestone or 0)) for stage, word in zip(Stage, self._stages)
                for key, milestone in re.findall(r"(\D)(\d?)", word)]

    def run(self, check: Check, seed: int, cpu_seconds: int) -> Verdict:
        return VERDICTS[check.name]


def graded(script: str, options: Options = Options()) -> Grade:
    grade = Grade()
    run_checks(ScriptedRunner(script), "", options, grade, lambda grade, stage: None)
    return grade


def test_credit() -> None:
    half = graded("++-- + + +")
    equals("with half of the unit cases, simulations earn nothing", 20, half.points)
    equals("nor do they in Gradescope", 20, sum(test["score"] for test in gradescope_json(half, [])["tests"]))
    equals("the report says what is needed", True, "once 3 of the 4 unit cases pass" in remarks(half)[0])
    equals("they still find a violation of safety", 1, len(graded("+--- + ! +").violations))
    equals("with more than half, they count", 80, graded("+++- + + +").score)
    equals("so they do if no unit case was chosen", 50, graded(" +-").score)


def test_milestones() -> None:
    equals("a failed check that shows no milestone costs only its points", 80, graded("+1+2+3- + + +").score)
    lacking = graded("+1+2-3+ + + +")
    equals("without a milestone, the points count half", (80, 40), (lacking.points, lacking.score))
    equals("the report names the milestone", True, "Milestone 3 is not reached" in remarks(lacking)[0])
    equals("no number of other checks makes up for a milestone", 49, graded(f"{'+' * 99}-1 + +").score)
    equals("half of a stage is not enough", [37, 80], [graded(f"+ {word} + +").score for word in ("+-", "+-+")])
    equals("each further part of the capstone raises the score, and only the last one passes", [15, 35, 100],
           [graded(f"    {parts}").score for parts in ("+ - -", "+ + -", "+ + +")])
    equals("the budget is no milestone", 90, graded("+ + + -").score)
    equals("the cap for unsafe code applies after the halving", [40, 38],
           [graded(f"+1+2{last}3+ + ++++! +").score for last in "+-"])
    equals("a part of an assignment is scored by its points", 67, graded("+1+2-3").score)


def weekly(stages: str, *chosen: int) -> Grade:
    return graded(" " * Stage.SERVER + stages, Options(stages=chosen))


def test_weekly_stages() -> None:
    equals("five finished stages pass", 80, weekly("+ + + + + -").score)
    equals("a stage earns its points without the stage before it", 90, weekly("+ - + + + +").score)
    unsafe = weekly("+ + + ++++! + +")
    equals("a violation of safety caps its own stage, and no other", (88, [10, 10, 20, 8, 20, 20]),
           (unsafe.score, [stage.points for stage in unsafe.stages]))
    equals("the report and the gradebook name that stage", (True, ["stage 4 violates safety"]),
           ("stage 4 earns at most 8 points" in remarks(unsafe)[0], notes(unsafe)))
    ahead = weekly("+ + + - ! c")
    equals("neither speaks of the stages that the student has not reached", ([], []), (remarks(ahead), notes(ahead)))
    equals("chosen stages keep their points", [(10, 10), (20, 30), (8, 20)],
           [weekly("+ + +- ++++! - -", *chosen).mark for chosen in ((1,), (2, 3), (4,))])
    equals("a hint omits the stages that are not due", ["Now.", "Now.", "Now. From stage 4, later."],
           [graded(" " * Stage.SERVER + "+ h h", Options(due=due)).failures[stage].hint
            for due, stage in ((None, 0), (3, 1), (4, 1))])
    equals("Gradescope gets the chosen stage's points", 10, gradescope_json(weekly("+ - - - - -", 1), [])["score"])


def test_stage_columns() -> None:
    students = {"7": {"dynamo": weekly("+ + +- ! - -", 2, 3)}, "8": {}}
    items = [Item.of_stage("dynamo", stage) for stage in (2, 3)]
    equals("the gradebook has a column for each chosen stage",
           ['"student","dynamo stage 2","dynamo stage 3","total","notes"', '"7",10,10,66.7,""',
            '"8",0,0,0.0,"dynamo: missing"'],
           gradebook_csv(students, items, Roster(), {"7": [], "8": []})[1:].splitlines())
    roster = Roster()
    roster.read(b"Student,ID,Section,Dynamo (1),Dynamo stage 1 (2),Dynamo: Stage 3 (3),Stage 2 of Raft (4)\n"
                b"Points Possible,,,100,10,5,10\nA,7,,,9,,\n")
    equals("an import fills only the column of that stage, or a new one",
           ["Student,ID,Section,dynamo stage 2,Dynamo: Stage 3 (3)", "Points Possible,,,10,5", "A,7,,10,2.5"],
           import_csv(students, items, roster).splitlines())
    equals("the whole assignment is not taken for a stage", "Dynamo (1)",
           roster.columns({"dynamo": 100})["dynamo"].heading)


def test_rules() -> None:
    dynamo = find_assignment("dynamo")
    handout, mistakes = dynamo.handout.read_text("utf-8"), read_mistakes(dynamo.folder / "python" / "mistakes.txt")
    equals("a check and a mistake guard each rule of dynamo", [], unguarded_rules(handout, mistakes))
    equals("a new rule needs a mistake", ["no mistake breaks: - Be quick."],
           unguarded_rules(handout.replace("## Stage 2", "- Be quick.\n\n## Stage 2"), mistakes))
    equals("a mistake needs a rule that exists", 1,
           len(unguarded_rules(handout, [*mistakes, replace(mistakes[0], rule="Be quick")])))


def test_code_size() -> None:
    source = ('"""A file."""\nimport json\nA, B = 1, 2\nUNUSED = 3\ndef f():\n    return A\n\nclass Hub:\n'
              '    """Two\n    lines."""\n    # A comment\n\n    def g(self): f("\f")\nclass Peer(Hub): pass\n')
    equals("a design counts its classes and what they use, but no prose", [5, 6, 0],
           [lines_of_code(source, [name]) for name in ("Hub", "Peer", "Server")])


def test_lazy_bounds() -> None:
    for script, objection in {"+-- + + +": "", "+++----- - - -": "Unit cases: 15.0 of 40.0 points",
                              " +-- - -": "it earns 17 points", "c - - -": "c: a crash"}.items():
        equals(f"verify judges the lazy result '{script}'", objection, lazy_objection(graded(script)))
    equals("a lazy submission must compile", "error", lazy_objection(Grade(compile_error="error")))


def test_missing_functions() -> None:
    equals("verify objects if an incomplete file passes", "it scores 80, and fails -",
           incomplete_objection(graded("+1+2+3- + + +")))
    equals("it accepts a file that lacks a milestone", "", incomplete_objection(graded("+1+2+3-4 + + +")))
    equals("--quick stops only when a pass is ruled out", [80, 5],
           [graded(script, Options(stop=Stop.AT_MILESTONE)).score for script in ("+-++ + + +", "+-1++ + + +")])
    same, stub = "void f(void)\n{\n}\n", "int g(int a,\n      int b)\n{\n    return 0;\n}\n"
    full = "{\n    {\n    }\n}\n"
    helper = f"static int h(void)\n{full}"
    equals("a C function gives way to its stub, unless it is the stub", {"g": helper + stub + same},
           without_each_function(f"{helper}int g(int a, int b)\n{full}{same}", same + stub, Language.C))
    start = "import api\nclass A:\n def f(s): 'Empty.'\n def g(s): return api.X\nclass B:\n def g(s): ..."
    equals("so does a method in Python, with the imports of its stub",
           {"A.g": "import api class A: def f(s): pass def g(s): return api.X"},
           {name: " ".join(text.split()) for name, text in
            without_each_function("class A:\n def f(s): pass\n def g(s): return 1", start, Language.PYTHON).items()})


def test_hints() -> None:
    checks = [Check(0, Stage.UNIT, 1, 1, name, "A rule.") for name in ("first", "also", "fails", "idle")]
    equals("verify names each check whose hint has no mistake", ["idle"],
           unproven_hints([*checks, Check(0, Stage.UNIT, 1, 1, "hintless", "")],
                          [Mistake("m", also=["also"], fails=["fails"])], {"first"}))


def test_versions() -> None:
    for source, minor in SYNTAX.items():
        try:
            compile(source, "a.py", "exec")
        except SyntaxError:
            equals(f"{source!a} is too new for this Python", True, minor > sys.version_info.minor)
        else:
            equals(f"{source!a} needs Python 3.{minor}", f"3.{minor}" if minor > 9 else "",
                   newer_syntax(source, "a.py").partition("needs Python ")[2].partition(",")[0])
    equals("a union of types needs Python 3.10, except in an annotation", [True, True, False, False, False],
           ["3.10" in newer_syntax(source, "a.py") for source in
            ("X = Row | None", "isinstance(a, int | str)", "a | b", "a: int | None", "def f() -> str | B: 1")])
    equals("the course's own files need no newer Python", "",
           "".join(newer_syntax(path.read_text("utf-8"), str(path)) for path in TOP.glob("src/course/*/python/s*.py")))
    equals("every Python defers annotations, as the browser's does", "",
           Session("quorum", "def compare_versions(a: Later, b: int | None): pass", "a.py").error)


for test in (test_credit, test_milestones, test_weekly_stages, test_stage_columns, test_rules, test_code_size,
             test_lazy_bounds, test_missing_functions, test_hints, test_versions):
    test()
