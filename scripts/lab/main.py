"""The commands of scripts/lab.sh."""
from __future__ import annotations

import argparse
import io
import json
import os
import re
import shlex
import signal
import sys
import textwrap
from pathlib import Path
from typing import Callable

from assignment import (Assignment, CompileError, LabError, Language, all_assignments, find_assignment,
                        write_starting_files)
from build import Toolchain, without_bom
from classroom import grade_class, read_class, read_rosters, write_near_copies, write_results
from cluster import CLUSTER_SCRIPT, start_cluster
from contrast import DESIGNS, contrast_svg, contrast_text
from dynamo_run import add_dynamo_arguments, hand_over_dynamo
from export import export
from grade import Grade, Options, StageResult, grade_file, ticket
from gradebook import Item, changed_marks, columns_of, tickets_csv
from plot import MeasurementError, availability_svg, availability_text, measure
from portability import newer_syntax
from report import check_text, grade_json, is_ahead, mark_text, remarks, stage_heading, stage_text
from roster import Roster
from sandbox import Sandbox, why_unavailable
from verdict import WEEKLY_STAGES
from verify import verify

COMMAND = os.environ.get("LAB_COMMAND", "scripts/lab.sh")
EXAMPLES = """examples:
  scripts/lab.sh start dynamo          write assignments/dynamo.py
  scripts/lab.sh grade dynamo          grade it, and compare its three designs
  scripts/lab.sh start quorum          write assignments/quorum.c and quorum.h
  scripts/lab.sh start quorum --python write assignments/quorum.py instead
  scripts/lab.sh grade quorum          grade that file
  scripts/lab.sh run quorum            start five real nodes on that file
  scripts/lab.sh plot raft             plot the availability of your capstone
  scripts/lab.sh grade quorum --file alice.c --secret autumn --json
  scripts/lab.sh export ../starter     write the repository for your students
  scripts/lab.sh class ../submissions --secret autumn --out ../results

Each command has its own --help. The manual is docs/course/assignments/README.md,
and docs/course/teaching.md for teachers.
Exit status: 0 success (for grade: full marks), 1 the student's code failed,
2 usage error, or the grader could not work."""
CLASS_EXAMPLES = """examples:
  scripts/lab.sh class submissions.zip --roster grades.csv --secret autumn --out ../results
  scripts/lab.sh class week3.zip --stage 3 --secret autumn --out ../week3
  scripts/lab.sh class ../week9 ring paxos --weight paxos=20 --out ../marks

Exit status: 0 the class was graded, whatever its scores; 2 it was not."""


def _shown(path: Path) -> str:
    """Returns the path relative to the current directory, if the path is inside that directory."""
    return str(path.relative_to(Path.cwd()) if path.is_relative_to(Path.cwd()) else path)


def _source_path(args: argparse.Namespace) -> Path:
    if args.file:
        if args.language not in (None, Language.of(Path(args.file))):
            raise LabError(f"--{args.language.name.lower()} needs a {args.language.value} file, not '{args.file}'")
        return Path(args.file)
    languages = [args.language] if args.language else find_assignment(args.name).languages
    paths = [Path(f"assignments/{args.name}{language.value}") for language in languages]
    existing = [path for path in paths if path.exists()]
    if len(existing) > 1:
        raise LabError(f"both {existing[0]} and {existing[1]} exist; add --c or --python")
    return (existing or paths)[0]


def _command_line(command: str, args: argparse.Namespace, *more: str) -> str:
    file = ["--file", args.file] if args.file else []
    language = [f"--{args.language.name.lower()}"] if args.language else []
    return shlex.join([COMMAND, command, args.name, *language, *file, *more])


def _existing_source(args: argparse.Namespace) -> Path:
    source = _source_path(args)
    if source.is_dir():
        raise LabError(f"{source} is a directory; --file takes a C or Python file")
    if not source.is_file():
        raise LabError(f"there is no file {source}; create it with: {_command_line('start', args)}")
    return source


def list_command(args: argparse.Namespace) -> int:
    for assignment in all_assignments():
        print(f"{assignment.name:<8}{assignment.title}")
    print(f"\nBegin with: {shlex.quote(COMMAND)} start NAME [--python]")
    return 0


def start_command(args: argparse.Namespace) -> int:
    assignment, source = find_assignment(args.name), _source_path(args)
    if source.suffix not in (language.value for language in Language):
        raise LabError(f"--file must end in .c or .py, which '{source}' does not")
    header = write_starting_files(assignment, source, args.stage)
    student = ["--student", "YOUR_ID"] if assignment.needs_student else []
    print(f"Read the handout:    {_shown(assignment.handout)}\n"
          f"Read the interface:  {header}\n"
          f"Write your code in:  {source}\n"
          f"Grade it with:       {_command_line('grade', args, *student)}")
    return 0


def _print_stage(grade: Grade, stage: StageResult, args: argparse.Namespace) -> None:
    if args.only:  # One check does not decide the points of its stage.
        print(*map(check_text, stage.checks), sep="\n")
    elif is_ahead(grade, stage):
        print(f"{stage_heading(stage)} (for its failures, add --stage {WEEKLY_STAGES.index(stage.stage) + 1})")
    else:
        print(stage_text(stage))
    sys.stdout.flush()


def _print_summary(grade: Grade, args: argparse.Namespace, diagram: Path) -> None:
    for paragraph in remarks(grade):
        print(paragraph)
    print()
    for check in grade.diagrams:
        print(f"A diagram of the failed check {check} is in {diagram}; open it in a browser.")
    if grade.why_no_diagram and (args.diagram or grade.failures):
        print(grade.why_no_diagram + (f" The file {diagram} is from an earlier run." if diagram.exists() else ""))
    if args.only:
        result = "passed" if grade.complete else "failed"
        print("No check ran, because the file is rejected." if grade.compile_error else
              f"The check {args.only} {result}.")
        return
    for first in grade.failures[:1]:
        student = ["--student", ticket(args.student, args.secret)] if args.student else []
        seed = ["--seed", str(first.seed)] if first.seed != 1 else []
        print(f"Run one check alone: {_command_line('grade', args, *student, '--only', first.check.name, *seed)}")
    if not args.stage:
        print(f"Score: {mark_text(grade)}")
    else:
        stages = f"stage{'s' * (len(args.stage) > 1)} {', '.join(map(str, args.stage))}"
        print(f"Score of {stages}: {mark_text(grade) if grade.stages else 0}")


def _diagram_path(args: argparse.Namespace, source: Path) -> Path:
    if not args.diagram:
        path = source.with_name(f"{source.stem}-failure.html")
        path.unlink(missing_ok=True)  # The diagram of an earlier version of the file would mislead.
        return path
    path = Path(args.diagram)
    if path.suffix != ".html" or not path.parent.is_dir():
        raise LabError(f"--diagram must name an .html file in an existing directory, which '{path}' does not")
    return path


def grade_command(args: argparse.Namespace) -> int:
    assignment, source = find_assignment(args.name), _existing_source(args)
    if assignment.needs_student and not args.student:
        raise LabError(f"{assignment.name} differs from student to student; add --student YOUR_ID")
    if args.seed is not None and not args.only:
        raise LabError("--seed repeats one check; add --only CHECK")
    options = Options(student=args.student, secret=args.secret, only=args.only, seed=args.seed,
                      diagrams=1, time_factor=args.time_factor, stages=args.stage,
                      contrast=() if args.only else tuple(DESIGNS))
    diagram = _diagram_path(args, source)
    grade = grade_file(Toolchain(assignment, args.build, "course-runner"), source, options,
                       lambda grade, stage: None if args.json else _print_stage(grade, stage, args))
    if Language.of(source) is Language.PYTHON and not grade.compile_error:
        grade.newer_syntax = newer_syntax(without_bom(source.read_bytes()).decode(errors="replace"), str(source))
    for page in grade.diagrams.values():
        diagram.write_text(page, encoding="utf-8")
    picture = source.with_name(f"{source.stem}-contrast.svg")
    if grade.contrast:
        picture.write_text(contrast_svg(grade.contrast), encoding="utf-8")
    if grade.contrast and not args.json:
        print(f"\n{contrast_text(grade.contrast)}\nThe picture is in {picture}; open it in a browser.\n")
    if args.json:
        print(json.dumps({"assignment": assignment.name, "file": str(source), "student": args.student or None,
                          "only": args.only, **grade_json(grade, diagram)}))
    else:
        _print_summary(grade, args, diagram)
    return 0 if grade.complete else 1


def run_command(args: argparse.Namespace) -> int:
    hand_over_dynamo(args, COMMAND)
    assignment, source = find_assignment(args.name), _existing_source(args)
    directory = Path(args.dir or f".cluster-{assignment.name}")

    def cluster_line(*words: str) -> str:
        return shlex.join([os.path.join(".", _shown(CLUSTER_SCRIPT)), *words, "--dir", str(directory)])

    try:
        started = start_cluster(assignment, source, args.build, directory, args.base_port)
    except CompileError as error:
        print(f"The file is rejected:\n{textwrap.indent(str(error), '  ')}", file=sys.stderr)
        return 1
    if not started:
        print(f"\nThe cluster did not start. Check your code first: {_command_line('grade', args)}\n"
              f"Stop the remaining processes and delete their data: {cluster_line('clean')}", file=sys.stderr)
        return 1
    print(f"\nThe nodes are running the code of {source}. After you edit that file, repeat this command.\n"
          f"  Set up a shell: eval \"$({cluster_line('env')})\"\n"
          f"  Use your code:  {assignment.example}\n"
          f"  Crash a node:   {cluster_line('kill', '2')}\n"
          f"  Read its log:   {cluster_line('logs', '2')}\n"
          f"  Stop them all:  {cluster_line('clean')}")
    return 0


def plot_command(args: argparse.Namespace) -> int:
    assignment, source = find_assignment(args.name), _existing_source(args)
    path = Path(args.out) if args.out else source.with_name(f"{source.stem}-availability.svg")
    if path.suffix != ".svg" or not path.parent.is_dir():
        raise LabError(f"--out must name an .svg file in an existing directory, which '{path}' does not")
    try:
        availability = measure(Toolchain(assignment, args.build, "course-runner"), source, args.seed)
    except (CompileError, MeasurementError) as error:
        print(f"There is no plot, because your code failed:\n{textwrap.indent(str(error), '  ')}\n"
              f"Check your code first: {_command_line('grade', args)}", file=sys.stderr)
        return 1
    path.write_text(availability_svg(availability), encoding="utf-8")
    print(f"{availability_text(availability)}\n\nThe plot is in {path}; open it in a browser.")
    return 0


def _verify_assignment(assignment: Assignment, args: argparse.Namespace) -> bool:
    options = Options(student=args.student or "student", secret=args.secret, time_factor=args.time_factor,
                      one_seed=args.quick)
    sound, toolchain = True, Toolchain(assignment, args.build, "course-runner")
    for language in (language for language in assignment.languages if args.language in (None, language)):
        title = assignment.name if language is Language.C else f"{assignment.name} in {language.name.title()}"
        for claim, evidence in verify(assignment, language, toolchain, options):
            print(f"{'FAIL' if evidence else 'ok':<6}{title}: {claim}", flush=True)
            if evidence:
                print(textwrap.indent(evidence, " " * 6))
                sound = False
    return sound


def verify_command(args: argparse.Namespace) -> int:
    assignments = [find_assignment(name) for name in args.names] or all_assignments()
    for assignment in assignments:
        if args.names and args.language:
            assignment.require(args.language)
        if not assignment.solution.exists():
            raise LabError(f"{assignment.name} has no reference solution here; run verify in the teacher's repository")
    return 0 if all([_verify_assignment(assignment, args) for assignment in assignments]) else 1


def _empty_directory(name: str) -> Path:
    path = Path(name)
    if path.exists() and (not path.is_dir() or any(path.iterdir())):
        raise LabError(f"{path} already exists and was left as it is; name a new or empty directory")
    path.mkdir(parents=True, exist_ok=True)
    return path


def export_command(args: argparse.Namespace) -> int:
    export(_empty_directory(args.directory))
    print(f"The starter repository is in {args.directory}, without solutions, answers or history. Commit it with:\n"
          f"  cd {shlex.quote(args.directory)} && git init && git add . && git commit -m 'Start the course'")
    return 0


def _roster(args: argparse.Namespace) -> Roster:
    if args.id_column and not args.roster:
        raise LabError("--id-column names a column of the roster; add --roster FILE.csv")
    roster = read_rosters(args.roster, args.id_column, args.encoding)
    for warning in roster.warnings:
        _warn(warning)
    return roster


def tickets_command(args: argparse.Namespace) -> int:
    if bool(args.students) == bool(args.roster):
        raise LabError("name either the students' ids or a --roster")
    if (roster := _roster(args)).students:
        print(tickets_csv(roster, [ticket(student, args.secret) for student in roster.students]), end="")
    for student in args.students:
        print(ticket(student, args.secret))
    return 0


def _warn(text: str) -> None:
    print(f"lab.sh: warning: {text}", file=sys.stderr)


def _class_sandbox(args: argparse.Namespace) -> Sandbox:
    if args.no_sandbox:
        _warn("the students' code runs without a sandbox, and can use your files, your secret and the network")
        return Sandbox.NONE
    if reason := why_unavailable():
        raise LabError(f"there is no sandbox for the students' code: {reason}\n"
                       "In a disposable container or virtual machine, you can add --no-sandbox.")
    return Sandbox.BUBBLEWRAP


def _class_assignments(args: argparse.Namespace) -> list[Assignment]:
    """Returns those that the command line has chosen, if any."""
    chosen = [find_assignment(name) for name in dict.fromkeys(args.names)]
    if not args.stage:
        return chosen
    weekly = [assignment for assignment in all_assignments() if assignment.is_weekly]
    for assignment in chosen:
        if not assignment.is_weekly:
            raise LabError(f"{assignment.name} is marked as a whole; --stage is for {weekly[0].name}")
    if max(args.stage) > len(WEEKLY_STAGES):
        raise LabError(f"there is no stage {max(args.stage)}; choose one from 1 to {len(WEEKLY_STAGES)}")
    if args.weight:
        raise LabError("--weight cannot be combined with --stage, because a stage's points are its weight")
    return chosen or weekly


def _class_items(assignments: list[Assignment], args: argparse.Namespace) -> list[Item]:
    if args.stage:
        return [Item.of_stage(assignment.name, stage) for assignment in assignments for stage in args.stage]
    weights = {assignment.name: assignment.weight for assignment in assignments}
    for name, weight in args.weight:
        if name not in weights:
            raise LabError(f"--weight names '{name}', but the graded assignments are: {', '.join(weights)}")
        weights[name] = weight
    if not any(weights.values()):
        raise LabError("all weights are 0; give at least one assignment a positive weight")
    return [Item(name, weight) for name, weight in weights.items()]


def class_command(args: argparse.Namespace) -> int:
    chosen, known = _class_assignments(args), all_assignments()
    room = read_class(Path(args.directory), _roster(args), [a.name for a in chosen], args.encoding)
    for note in (*room.strays, *(f"{room.roster.label(student)}: {note}"
                                 for student, submission in room.submissions.items() for note in submission.warnings)):
        _warn(note)
    assignments = chosen or [assignment for assignment in known if room.files(assignment.name, Path(args.out))]
    if not room.submissions or not assignments:
        raise LabError(f"{args.directory} contains no submission of a known assignment; if the files have other "
                       "names, name exactly one assignment after it")
    if Path(args.out).resolve().is_relative_to(Path(args.directory).resolve()):
        raise LabError(f"--out must be outside {args.directory}, where every folder counts as a student")
    items, sandbox, out = _class_items(assignments, args), _class_sandbox(args), _empty_directory(args.out)
    if not args.secret:
        _warn("without --secret, the seeds are those that the students know")
    if not args.roster and any(assignment.needs_student for assignment in assignments):
        _warn(f"without --roster, ids such as '{min(room.submissions)}' choose the bugs of hunt; the marks are right "
              "only if the tickets have the same ids")
    for column in columns_of(items, room.roster).values():
        if not column.points:
            _warn(f"import.csv will omit '{column.heading}', because the roster gives its possible points as "
                  f"'{column.maximum}'; write a positive number such as 100 or 12.5 there, and grade again")
    toolchains = []
    for assignment in assignments:
        marked = ", ".join(f"{item.name} (weight {item.weight:g})" for item in items
                           if item.assignment == assignment.name)
        print(f"Preparing {marked}, {room.turnout(assignment.name)}.", file=sys.stderr)
        toolchains.append(Toolchain(assignment, args.build, "course-runner", sandbox))
    options = Options(secret=args.secret, time_factor=args.time_factor, stages=args.stage,
                      due=max(args.stage, default=None))
    students = grade_class(room, toolchains, options, args.jobs, out)
    write_results(room, students, items, out)
    for heading, changes in changed_marks(students, items, room.roster).items():
        _warn(f"import.csv changes existing marks in the column '{heading}': {'; '.join(changes)}")
    print(f"Gradebook:   {out / 'gradebook.csv'}\nReports:     {out / 'reports'}")
    if args.roster:
        print(f"To import:   {out / 'import.csv'}", *room.import_remarks(items), sep="\n" + " " * 13)
    if room.dropped:
        print(f"Not graded:  {', '.join(room.dropped)}, which few or no students have worked on; to choose the "
              "assignments, list them on the command line")
    print(f"Near copies: {write_near_copies(room, assignments, out)}")
    return 0


def _weight(text: str) -> tuple[str, float]:
    match = re.fullmatch(r"(\w+)=([0-9]{1,6}(?:\.[0-9]+)?)", text)
    if not match:
        raise argparse.ArgumentTypeError(f"'{text}' is not an assignment with a number, such as paxos=12.5")
    return match[1], float(match[2])


def _integer(low: int, high: int) -> Callable[[str], int]:
    def parse(text: str) -> int:
        if not (text.isascii() and text.isdigit() and low <= int(text) <= high):
            raise argparse.ArgumentTypeError(f"'{text}' is not an integer from {low} to {high}")
        return int(text)
    return parse


def _stages(text: str) -> tuple[int, ...]:
    ranges = [re.fullmatch(r"([1-9])(?:-([1-9]))?", part) for part in text.split(",")]
    numbers = [range(int(found[1]), int(found[2] or found[1]) + 1) if found else () for found in ranges]
    if not all(numbers):
        raise argparse.ArgumentTypeError(f"'{text}' is not a stage or a list of stages, such as 3 or 1-3 or 2,4")
    return tuple(sorted(set[int]().union(*numbers)))


def _nonempty(text: str) -> str:
    if not text:
        raise argparse.ArgumentTypeError("the value is empty")
    return text


def _encoding(text: str) -> str:
    try:
        "a".encode(text)
    except LookupError:
        raise argparse.ArgumentTypeError(f"'{text}' is not an encoding, such as cp1252 or cp949") from None
    return text


def _add_roster_arguments(command: argparse.ArgumentParser) -> None:
    command.add_argument("--roster", metavar="FILE.csv", type=Path, action="append", default=[],
                         help="the list of students, from your platform or a spreadsheet; can be repeated")
    command.add_argument("--id-column", metavar="HEADING", type=_nonempty,
                         help="the roster's column of ids (default: a heading such as ID or Email address)")
    command.add_argument("--encoding", metavar="NAME", type=_encoding,
                         help="the encoding of rosters, and of file names that are not UTF-8, such as cp949")


def _add_class_arguments(command: argparse.ArgumentParser) -> None:
    command.epilog, command.formatter_class = CLASS_EXAMPLES, argparse.RawDescriptionHelpFormatter
    command.add_argument("directory", metavar="SUBMISSIONS", type=_nonempty,
                         help="a download of Canvas, Moodle or GitHub Classroom, as a zip file or a directory; "
                              "or a directory with several downloads, or with a folder for each student")
    _add_roster_arguments(command)
    command.add_argument("names", metavar="NAME", nargs="*", default=[],
                         help="the assignments (default: those that the class has worked on)")
    command.add_argument("--out", metavar="DIR", type=_nonempty, required=True,
                         help="a new or empty directory for the gradebook and the reports")
    command.add_argument("--stage", metavar="N", type=_stages, default=(),
                         help="mark only these stages of dynamo, such as 3 or 1-3, each in a column of its own")
    command.add_argument("--weight", metavar="NAME=N", type=_weight, action="append", default=[],
                         help="change the weight of an assignment in the total; can be repeated")
    command.add_argument("--jobs", metavar="N", type=_integer(1, 1024), default=len(os.sched_getaffinity(0)),
                         help="grade N files at a time, each with up to 1 GB of memory (default: one per processor)")
    command.add_argument("--no-sandbox", action="store_true",
                         help="run the students' code with your rights, on a machine where bubblewrap does not work")


def _parser() -> argparse.ArgumentParser:
    languages = argparse.ArgumentParser(add_help=False)
    choice = languages.add_mutually_exclusive_group()
    for language in Language:
        choice.add_argument(f"--{language.name.lower()}", dest="language", action="store_const", const=language,
                            help=f"use the {language.name.title()} version of the assignment")
    file = argparse.ArgumentParser(add_help=False, parents=[languages])
    file.add_argument("name", metavar="NAME", help="the assignment")
    file.add_argument("--file", type=_nonempty, help="the student's file (default: assignments/NAME.c or NAME.py)")
    build = argparse.ArgumentParser(add_help=False)
    build.add_argument("--build", metavar="DIR", type=_nonempty, default="build",
                       help="the build directory, relative to the repository (default: build)")
    student = argparse.ArgumentParser(add_help=False)
    student.add_argument("--student", metavar="ID", default="",
                         help="the student's id or ticket, which chooses the bug of hunt")
    grading = argparse.ArgumentParser(add_help=False)
    grading.add_argument("--secret", metavar="TEXT", type=_nonempty,
                         help="derive all seeds, and each student's bug of hunt, from TEXT")
    grading.add_argument("--time-factor", metavar="N", type=_integer(1, 100), default=1,
                         help="multiply the limits on CPU time by N, for a slow machine")

    parser = argparse.ArgumentParser(prog="scripts/lab.sh", description="The programming assignments of the course.",
                                     epilog=EXAMPLES, formatter_class=argparse.RawDescriptionHelpFormatter)
    commands = parser.add_subparsers(title="commands", metavar="COMMAND", required=True)

    def add(name: str, function: Callable[[argparse.Namespace], int], text: str,
            *parents: argparse.ArgumentParser) -> argparse.ArgumentParser:
        command = commands.add_parser(name, help=text, description=f"{text[0].upper()}{text[1:]}.", parents=parents)
        command.set_defaults(function=function)
        return command

    add("list", list_command, "list the assignments")
    start = add("start", start_command, "write the starting file and its interface; never overwrites a file", file)
    start.add_argument("--stage", metavar="N", type=_integer(1, 99), default=1,
                       help="for teachers of dynamo: write a file in which the stages before N are solved")
    start.epilog = "example: scripts/lab.sh start dynamo --stage 4 --file ../stage4/dynamo.py"
    grade = add("grade", grade_command, "run the checks on your file and print the score", file, student, grading,
                build)
    grade.add_argument("--json", action="store_true", help="print the result as one line of JSON")
    grade.add_argument("--stage", metavar="N", type=_stages, default=(),
                       help="run only these stages, such as 3 or 1-3, and print their points")
    grade.epilog = "example: scripts/lab.sh grade dynamo --stage 2"
    grade.add_argument("--only", metavar="CHECK", type=_nonempty, help="run only this check")
    grade.add_argument("--seed", metavar="N", type=_integer(0, 2**64 - 1), help="with --only: use only this seed")
    grade.add_argument("--diagram", metavar="FILE.html",
                       help="where to draw a failed check (default: NAME-failure.html beside your file)")
    run = add("run", run_command, "start five real nodes that contain your code", file, build)
    run.add_argument("--dir", help="the directory for the cluster's data and logs (default: .cluster-NAME)")
    run.add_argument("--base-port", metavar="P|auto", help="node I listens on port P + I (default: as in cluster.sh)")
    add_dynamo_arguments(run)
    plot = add("plot", plot_command, "plot the capstone's availability beside the hub's and the peers'", file, build)
    plot.add_argument("--out", metavar="FILE.svg", type=_nonempty,
                      help="where to write the plot (default: NAME-availability.svg beside your file)")
    plot.add_argument("--seed", metavar="N", type=_integer(0, 2**64 - 1), default=1,
                      help="the seed of the three simulations (default: 1)")
    plot.epilog = "example: scripts/lab.sh plot raft --seed 2 --out second.svg"
    check = add("verify", verify_command, "for teachers: test the marks of correct, faulty and lazy solutions",
                languages, student, grading, build)
    check.add_argument("names", metavar="NAME", nargs="*", help="the assignments (default: all)")
    check.add_argument("--quick", action="store_true", help="give correct and lazy solutions one seed per check")
    starter = add("export", export_command, "for teachers: write a starter repository without solutions or answers")
    starter.add_argument("directory", metavar="DIR", type=_nonempty, help="a new or empty directory")
    starter.epilog = "example: scripts/lab.sh export ../starter"
    tickets = add("tickets", tickets_command, "for teachers: print the ticket that gives each student a bug to hunt")
    tickets.add_argument("students", metavar="ID", type=_nonempty, nargs="*", help="the students' ids")
    _add_roster_arguments(tickets)
    tickets.add_argument("--secret", metavar="TEXT", type=_nonempty, required=True, help="the secret for grading")
    tickets.epilog = "example: scripts/lab.sh tickets --secret autumn --roster grades.csv"
    _add_class_arguments(add("class", class_command, "for teachers: grade all submissions in a sandbox",
                             grading, build))
    return parser


def main() -> int:
    # The exception lets `finally` blocks end the running check and remove temporary files.
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda received, frame: sys.exit(128 + received))
    if isinstance(sys.stdout, io.TextIOWrapper):  # A report quotes letters that the locale may lack.
        sys.stdout.reconfigure(errors="backslashreplace")
    args = _parser().parse_args()
    try:
        status: int = args.function(args)
        sys.stdout.flush()
        return status
    except BrokenPipeError:
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return 128 + signal.SIGPIPE
    except (LabError, OSError) as error:
        print(f"lab.sh: {error}", file=sys.stderr)
        return 2


if __name__ == "__main__":
    sys.exit(main())
