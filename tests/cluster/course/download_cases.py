"""The cases of downloads_test.sh. They write into the current directory."""
import io
import tarfile
import zipfile
from pathlib import Path

import archives
import gradebook
import similar
from assignment import TOP, LabError, all_assignments
from classroom import read_class
from grade import Grade
from gradebook import Item
from roster import Roster

START = (TOP / "src/course/raft/start.c").read_text()
RING = (TOP / "src/course/ring/python/solution.py").read_text()
OLD, NEW, HALF = RING + "# old", RING + "# new", RING.partition("def walk_ring")[0]
CANVAS = """Student,ID,SIS User ID,SIS Login ID,Section,Quiz (9),Current Score
,,,,,Manual Posting,
    Points Possible,,,,,10.00,(read only)
"One, Student",1001,007,s1,A,1002,
"=Two, Student",1002,008,s2,A,,
"Three, Student",1003,009,s3,A,,
"Student, Test",1999,,f00,A,,
"""
MOODLE = '"First name","Last name","ID number","Email address"\nÉlève,Un,,a@x.test\n일,학생,,b@x.test\n'
WORKSHEET = ('Identifier,"Full name","Email address"\n'
             '"Participant {}",Same Name,a@x.test\n"Participant {}",Same Name,b@x.test')
GITHUB = '"identifier","github_username","github_id","name"\n"s1","one","5",""\n"s2","no-one","6",""\n"s3","","",""\n'


def equals(text, expected, actual):
    print(f"ok - {text}" if expected == actual else f"not ok - {text}: expected {expected!a}, got {actual!a}")


def zipped(files):
    data = io.BytesIO()
    with zipfile.ZipFile(data, "w") as archive:
        for name, contents in files.items():
            archive.writestr(zipfile.ZipInfo(name) if isinstance(name, str) else name, contents, zipfile.ZIP_DEFLATED)
    return data.getvalue()


def tarred(name, contents, kind=tarfile.REGTYPE):
    data, member = io.BytesIO(), tarfile.TarInfo(name)
    member.size, member.type = len(contents), kind
    with tarfile.open(fileobj=data, mode="w:gz") as archive:
        archive.addfile(member, io.BytesIO(contents))
    return data.getvalue()


def roster_of(*texts, **options):
    roster = Roster()
    for text in texts:
        roster.read(text.encode() if isinstance(text, str) else text, **options)
    return roster


def read(files, *rosters, encoding=None):
    Path("download.zip").write_bytes(zipped(files) if isinstance(files, dict) else files)
    return read_class(Path("download.zip"), roster_of(*rosters), [], encoding)


def texts(room):
    return {student: " ".join(sorted(source.text.decode() for source in submission.sources.values()))
            for student, submission in room.submissions.items()}


def upload(files):
    room = read({f"one_1_{serial}_{name}": contents for serial, (name, contents) in enumerate(files.items(), 9)})
    return texts(room)["1"], "; ".join(room.submissions["1"].notes)


def test_canvas():
    files = {"submissions.zip": zipped({"onestudent_1001_9_raft.c": "old", "twostudent_1002_text.html": "",
                                        "threestudent_77_5_raft.c": "namesake"}),
             "later.zip": zipped({"onestudent_LATE_1001_10_raft-1.py": "new", "onestudent_1001_3_ring.c": "ring"}),
             "notes.txt": ""}
    room = read(files, CANVAS)
    equals("Canvas: one row for each student across downloads",
           {"1001": "new ring", "1002": "", "1003": "", "threestudent (77)": "namesake"}, texts(room))
    equals("Canvas: the number is the id without a roster", {"1001", "1002", "77"}, set(texts(read(files))))
    equals("Canvas: a spreadsheet's roster matches by name", "new ring",
           texts(read(files, "ID,Name\ns1,Student One\n1001,Other"))["s1"])
    grades = {student: {"raft": Grade()} if student != "1003" else {} for student in room.submissions}
    equals("Canvas: the import has its columns, unchanged ids and no formula",
           ["Student,ID,SIS User ID,SIS Login ID,Section,raft", "Points Possible,,,,,100",
            '"One, Student",1001,007,s1,A,100', '"\'=Two, Student",1002,008,s2,A,100'],
           gradebook.import_csv(grades, [Item("raft", 1)], room.roster).splitlines())
    notes = {"": room.strays, **{student: submission.notes for student, submission in room.submissions.items()}}
    book = gradebook.gradebook_csv(grades, [Item("raft", 1)], room.roster, notes)
    for note in "chose raft-1.py over raft.c; raft: late", "skipped text.html", "not in the roster", "skipped notes":
        equals(f"the gradebook notes: {note}", True, note in book)


def test_moodle():
    files = {"DS-1.zip": zipped({"E\u0301le\u0300ve Un_11_assignsubmission_file/src/raft.c": "a",
                                 "학생일_12_assignsubmission_file_/raft.py": "b"}),
             "DS-2.zip": zipped({"Élève Un_12_assignsubmission_file_ring.c": "c"})}
    equals("Moodle: numbers differ between assignments", {"a@x.test": "a c", "b@x.test": "b"},
           texts(read(files, MOODLE)))
    equals("Moodle: the name is the id without a roster", {"Élève Un": "a c", "학생일": "b"}, texts(read(files)))
    files = {f"Same Name_{number}_assignsubmission_file/raft.c": str(number) for number in (1, 2)}
    apart = {"Same Name (1)": "1", "Same Name (2)": "2"}
    equals("namesakes are not merged", apart, texts(read(files)))
    equals("nor if the roster has only one of them", {"s": "", **apart}, texts(read(files, "ID,Name\ns,Same Name")))
    equals("worksheets tell them apart", {"a@x.test": "2", "b@x.test": "1"},
           texts(read(files, WORKSHEET.format(8, 9), WORKSHEET.format(2, 1))))
    for name, encoding, student in (("학생일", "cp949", "b"), ("Élève Un", "cp437", "a"), ("Élève Un", "utf-8", "a")):
        raw = name.encode(encoding)
        data = zipped({f"{'Q' * len(raw)}_1_assignsubmission_file/raft.c": "x"}).replace(b"Q" * len(raw), raw)
        equals(f"a name in unmarked {encoding} is matched", "x",
               texts(read(data, MOODLE, encoding=encoding))[f"{student}@x.test"])
        equals("any encoding but UTF-8 must be named", encoding != "utf-8",
               any("--encoding" in note for s in read(data, MOODLE).submissions.values() for note in s.warnings))


def test_nobody_is_guessed():
    for text, path, roster in (("another column", "Ann Lee_1_assignsubmission_file/", "ID,Name,Tutor\ns,Bo,Ann Lee"),
                               ("half a name", "Lee/", "ID,Name,Vorname\ns,Lee,Ann"),
                               ("a part of an address", "ann/", "Email\nann@x.test"),
                               ("the end of a folder's name", "hw-mary-ann/", "ID\nann"),
                               ("a login with a number", "hw-submissions/hw-ann-1/", "ID\nann"),
                               ("Canvas's number in another list", "leeann_1001_5_", "ID,Name\n1001,Bo"),
                               ("a name with other vowel signs", "रमा/", "ID,Name\ns,राम"),
                               ("a third order of the words", "Ann Lee Mary/", 'ID,Name\ns,"Lee, Mary Ann"'),
                               ("a reordered word", "수진이/", "ID,Name\ns,이수진")):
        room = read({f"{path}raft.c": "x", f"{path}ring.c": "y"}, roster)
        equals(f"{text} gives no student a mark, and is reported", [(False, False), (True, True)],
               [(bool(s.sources), bool(s.warnings)) for s in room.submissions.values()])


def test_import():
    export = ('Student,ID,Section,ring (1),ring quiz (2),Lab: raft (3)\nPoints Possible,,,10,5,"{}"\n'
              'A,1,S,3,,"{}"\nB,2,S,8.50,,\n')
    grades, items = {"1": {"ring": Grade()}, "2": {"raft": Grade()}}, [Item("ring", 1), Item("raft", 1)]
    files = {"a_1_1_ring.c": "x", "b_2_2_raft.c": "x"}
    for mark in "19.00", "0", "EX", "-1.50", "":
        equals(f"an ungraded cell keeps the mark '{mark}'", [f"A,1,S,10,{mark}", "B,2,S,8.50,20"],
               gradebook.import_csv(grades, items, roster_of(export.format(20, mark))).splitlines()[2:])
    for mark, cell, changes in ("EX", "EX", []), ("", "20", []), ("20.00", "20", []), ("7", "20", ["1 (A): 7 to 20"]):
        regraded, roster = {"1": {"raft": Grade()}, "2": {}}, roster_of(export.format(20, mark))
        equals(f"a grade turns the mark '{mark}' into {cell}, and a change is reported", (f"A,1,S,3,{cell}", changes),
               (gradebook.import_csv(regraded, items, roster).splitlines()[2],
                gradebook.changed_marks(regraded, items, roster).get("Lab: raft (3)", [])))
    for points in "1,000", "20 pts", "0.00", "":
        room = read(files, export.format(points, 7))
        equals(f"the maximum '{points}' is reported, and its column is omitted",
               (["Student,ID,Section,ring (1)", "Points Possible,,,10", "A,1,S,10"], True),
               (gradebook.import_csv(grades, items, room.roster).splitlines(),
                f"'{points}' cannot be read" in room.import_remarks(items)[1]))
    for text in "Student,ID,Section,ring (1)\nA,1,S,", "Email,Maximum Grade\na,Pass":
        equals("no other unknown maximum is taken for 100", 0, roster_of(text).columns({"ring": 100})["ring"].points)
    equals("without the old marks, empty cells are reported", True,
           "can erase marks" in read(files, "ID,Name\n1,A\n2,B").import_remarks(items)[-1])


def test_korean_names():
    def moodle(*uploads):
        return {f"{name}_{i}_assignsubmission_file/{file}": str(i) for i, (name, file) in enumerate(uploads, 1)}

    for family, given in ("이", "바다"), ("남궁", "구름"):
        forms = [family + given, f"{family} {given}", f"{given} {family}"]
        equals(f"a family name of length {len(family)} matches in either order", [{"s": "1"}] * 9,
               [texts(read(moodle((name, "raft.c")), f"ID,Name\ns,{listed}"))
                for name in forms for listed in forms])
    for stranger in "진이수", "진 이수":
        equals("another person with the same syllables does not match", "2",
               texts(read(moodle((stranger, "raft.c"), ("이수진", "raft.c")), "ID,Name\ns,이수진"))["s"])
    equals("two readings are ambiguous", {"a": "", "b": "", "민 정 (1)": "1"},
           texts(read(moodle(("민 정", "raft.c")), "ID,Name\na,정민\nb,민정")))
    equals("two accounts are not merged by their order", "",
           texts(read(moodle(("바다 이", "raft.c"), ("이바다", "raft.c")), "ID,Name\ns,이바다"))["s"])
    roster = "ID,Name\n1001,이바다\n1002,이바다\n1003,김구름\n2,이바다"
    for text, names, expected in (("tells namesakes apart", ("raft_1002.c", "1001이바다raft.c"), ["2", "1", "", ""]),
                                  ("is void if two use it", ("raft_1002.c", "1002/raft.c"), [""] * 4),
                                  ("is no stranger's, and no copy number", ("raft_1003.c", "raft-2.c"), [""] * 4)):
        room = read(moodle(*(("바다 이", name) for name in names)), roster)
        equals(f"an id in a file's name {text}", expected, list(texts(room).values())[:4])
    equals("a file or folder can have a name and an id", ["a", "b", "", "", "c"], list(texts(read(
        {"1001_이바다_raft.c": "a", "바다 이(1002)/raft.c": "b", "이바다_1003/raft.c": "c"}, roster)).values()))


def test_folders():
    clone = {"scripts/lab.sh": "", "src/model/ring.c": "ours", "src/course/raft/start.c": START, "README.md": ""}
    for folder in "lab-1-submissions/lab-1-", "lab-1-2026/":
        room = read({f"{folder}{login}/{name}": text for login in ("one", "no-one", "some-one")
                     for name, text in {**clone, "assignments/raft.c": login}.items()}, GITHUB)
        equals(f"GitHub: {folder}LOGIN", (["one", "no-one", "", "some-one"], []),
               (list(texts(room).values()), room.submissions["s1"].notes))
    equals("folders can name students or assignments", {"hunt": "a", "s1": "b c"},
           texts(read({"hunt/ring.c": "a", "raft/s1.c": "b", "s1.zip": zipped({"ring.py": "c"})})))
    equals("a roster tells a folder of students from a student's folder", {"s1": "a", "s2": "b", "s3": "c"},
           texts(read({"week/one/ring.c": "a", "week/no-one/ring.c": "b", "s3/one_5_1_raft.c": "c"}, GITHUB)))
    equals("a single student is no wrapper", {"s1": "a"}, texts(read({"s1/ring.c": "a"})))
    equals("no id leaves the folder of reports", [], [name for name in map(
        gradebook.folder_name, ("..", "/a", "가" * 300)) if name[0] == "." or "/" in name or len(name.encode()) > 255])


def test_choices():
    older, newer = (zipfile.ZipInfo(f"{year}/raft.c", (year, 1, 1, 0, 0, 0)) for year in (2020, 2021))
    for text, files in {
        "an untouched starting file": {"raft.py": "x", "raft.c": START.replace("\n", "\r\n")},
        "an empty file": {"raft.c": "x", "raft-1.c": ""},
        "a test or a backup": {"raft.py": "x", "test_raft.py": "y", "raft_old.py": "y"},
        "an earlier copy": {"a.zip": zipped({"raft (2).c": "y", "Raft (10).C": "x", "__MACOSX/raft (11).c": "y"})},
        "an older file": {"a.zip": zipped({older: "y", newer: "x"})},
    }.items():
        equals(f"the work is preferred to {text}", "x", upload(files)[0])
    solutions = {f"{a.name}-{language.name}": a.file("solution", language)
                 for a in all_assignments() for language in a.languages}
    room = read({f"{student}/main{path.suffix}": path.read_bytes() for student, path in solutions.items()})
    equals("the functions reveal every assignment", set(solutions), {
        student for student, submission in room.submissions.items() for name, source in submission.sources.items()
        if student.startswith(name) and source.rank.has_functions})
    equals("an interface is no submission", "", upload({"raft_api.py": "x"})[0])


def dated(name, year):
    return zipfile.ZipInfo(name, (year, 1, 1, 0, 0, 0))


def test_resubmissions():
    for name in "hw1_final.py", "ring-3f2a9c1e-7b1d.py", "ring_v2.py":
        equals(f"a later {name} wins in Canvas", True, upload({"ring.py": OLD, name: NEW})[0] == NEW)
        room = read({f"{year}.zip": zipped({dated(f"A_1_assignsubmission_file/{file}", year): text})
                     for year, file, text in ((2020, "ring.py", OLD), (2021, name, NEW))})
        equals(f"a later {name} wins in Moodle", True, texts(room) == {"A": NEW})
    equals("a later backup loses", True, upload({"ring.py": NEW, "ring_old.py": OLD})[0] == NEW)
    equals("a later file without the stubs wins", True, upload({"ring.py": OLD, "hw.py": HALF})[0] == HALF)
    for best, other in (("ring.py", "old/ring.py"), ("ring.py", "x/ring.py"), ("src/ring.py", "backup/ring.py"),
                        ("ring_v2.py", "ring.py")):
        files = {"a.zip": zipped({dated(best, 2020): NEW, dated(other, 2021): OLD})}
        equals(f"{best} beats a newer {other}", True, upload(files)[0] == NEW)
    for encoding in "utf-16-le", "utf-16-be", "utf-32-le":
        equals(f"{encoding} is recognised", True, upload({"hw.py": f"\ufeff{NEW}".encode(encoding)})[0] == NEW)
    room = read({f"hw-1-submissions/hw-1-{login}/ring.c": login for login in ("a-1", "b-1", "c-1")},
                "identifier,github_username\ns1,a\ns2,b\ns3,b-1")
    equals("a stranger is counted apart", "submitted by 1 of 3, plus 2 not matched to the roster", room.turnout("ring"))


def test_strays():
    for text, count, dropped, warns in ((START, 4, ["raft"], False), ("x", 1, ["raft"], True), ("x", 2, [], False)):
        room = read({**{f"s{i}/ring.c": "x" for i in range(4)}, **{f"s{i}/raft.c": text for i in range(count)}})
        equals(f"{count} of 4 students add another assignment", (dropped, not dropped, warns),
               (room.dropped, bool(room.files("raft", Path())), bool(room.submissions["s0"].warnings)))


def test_messages():
    room = read({"a_1001_1_ring.py": "x", "a_1001_2_ring_api.py": "", "b_1003_3_<b>.pdf": ""},
                CANVAS.replace("Quiz", "Lab 1: Ring"))
    equals("only a doubtful mark causes a warning", [0, 0, 1], [len(s.warnings) for s in room.submissions.values()])
    equals("a report names the skipped file", True,
           "skipped &lt;b&gt;.pdf" in gradebook.report_html("", {}, [Item("ring", 1)],
                                                            room.submissions["1003"].skipped))
    rows = gradebook.import_csv({"1001": {"ring": Grade()}, "1002": {}, "1003": {}}, [Item("ring", 1)],
                                room.roster)
    equals("the import has Canvas's column and points", ["Lab 1: Ring (9)", "10", "10"],
           [row.rpartition(",")[2] for row in rows.splitlines()])
    twice = roster_of(CANVAS.replace("Quiz", "Ring"), CANVAS.replace("Quiz", "Ring quiz"))
    equals("a doubtful column is not overwritten", "ring", twice.columns({"ring": 100})["ring"].heading)
    equals("omitted students are named", True, "1003 (Three, Student)" in room.import_remarks([Item("ring", 1)])[1])
    equals("near copies have names", '"ring","1001","1002",90,"One, Student","\'=Two, Student"',
           gradebook.similar_csv([similar.NearCopy("ring", "1001", "1002", 90)], room.roster).splitlines()[1])
    files = {"A B_7_assignsubmission_file/ring.c": "x"}
    room = read(files, "Identifier;Full name;Email;Status;Maximum Grade\nParticipant 7;A B;a;Sent - 2 days late;20,00")
    equals("a worksheet has lateness and points", (["ring: late"], 20),
           (room.submissions["a"].notes, room.roster.columns({"ring": 100})["ring"].points))
    equals("German headings give names", "A B", roster_of("Vorname,Nachname,ID\nA,B,a").name_of("a"))
    for roster in "ID,Name,Surname\na,A,B", "ID,이름,Name\na,가,B A", "ID,Name,Name\na,C,A B":
        equals(f"the name is found under {roster.split()[0]!a}", {"a": "x"}, texts(read(files, roster)))
    equals("unknown headings are reported", True,
           "heading Name" in read(files, "Imię,Nazwisko,ID\nA,B,a").submissions["A B (7)"].warnings[0])
    equals("namesakes need the worksheet", True,
           "worksheet" in read(files, "Name,ID\nA B,a\nA B,b").submissions["A B (7)"].warnings[0])


def test_archives():
    equals("archives nest", ("x", ""), upload({"a.tar-1.gz": tarred("b.zip", zipped({"c\\raft.c": "x"}))}))
    equals("a path only names a file", (("x", ""), []),
           (upload({"a.zip": zipped({"../raft.c": "x"})}), [*Path().glob("raft.c"), *Path("..").glob("raft.c")]))
    deep = whole = zipped({"raft.c": "x" * 99})
    for _ in range(3):
        deep = zipped({"a.zip": deep})
    for reason, data in {"nested": deep, "damaged": whole[:50], "empty": zipped({}),
                         "a link": tarred("raft.c", b"", tarfile.SYMTYPE)}.items():
        text, note = upload({"a.zip": data})
        equals(f"an unusable archive is noted: {reason}", ("", True), (text, reason in note))
    damaged = (data[:i] + b"\xff" + data[i + 1:] for data in (whole, tarred("raft.c", b"x")) for i in range(len(data)))
    room = read({f"s_{i}_1_a.zip": data for i, data in enumerate(damaged)})
    equals("any damage leaves a file or a note", True, all(s.sources or s.notes for s in room.submissions.values()))
    for limit, data in (("1 MB", tarred("a", bytes(2 << 20))), ("1 MB", zipped({"b.zip": bytes(2 << 20)})),
                        ("2 files", zipped(dict.fromkeys("abc", "")))):
        files = archives.expand([archives.File(("a.zip",), lambda: io.BytesIO(data))], archives.Budget(1, 2))
        equals(f"unpacking stops at {limit}", [f"the limit of {limit} is exceeded"], [file.problem for file in files])


def test_rosters():
    plain = "Name,Student ID\nÉlève Un,007\n"
    for form, data in {"UTF-16 with tabs": plain.replace(",", "\t").encode("utf-16"),
                       "a title": "\ufeffsep=;\rClass list\r;\r" + plain.replace(",", " ; ").replace("\n", "\r"),
                       "protected zeros": plain.replace("007", '="007"'), "a repeated part": plain * 2,
                       "a code fence": "```\nID,Name\n007,Élève Un\n```"}.items():
        equals(f"a roster with {form}", [("007", "Élève Un")],
               [(s.id, s.name) for s in roster_of(data).students.values()])
    edited = roster_of("section,id,sis login id,student\nA,1001.0,s1,One")
    equals("an edited export of Canvas is restored", ["One", "1001", "s1", "A"], edited.students["1001"].identity)
    korean = "학번,이름\n1,학생일\n".encode("cp949")
    equals("options name a column and an encoding", {"1"},
           roster_of(korean, id_column="학번", encoding="cp949").with_name("학생일"))
    for advice, data in {"--encoding": korean, "--id-column": "a,b\n1,2", "as CSV": zipped({"a": ""}),
                         "no student": "ID", "not UTF-8": plain.encode("cp1252"), "NUL": "ID\n1".encode("utf-16-le"),
                         "line 3": plain + "Other,007", "rounded": "ID\n2.02E+11", "quotes": plain + "A, B,8"}.items():
        try:
            message = str(roster_of(data).students)
        except LabError as error:
            message = str(error)
        equals(f"a bad roster is refused with '{advice}'", True, advice in message)


def test_similarity():
    equals("comments, docstrings and layout hide no copy in Python", similar.python_as_c("def f(a):\n return a // 2\n"),
           similar.python_as_c('def f(\n  a):  # it\'s mine\n    """Halves."""\n\n    return a//2\n'))


for test in (test_canvas, test_moodle, test_nobody_is_guessed, test_import, test_korean_names, test_folders,
             test_choices, test_resubmissions, test_strays, test_messages, test_archives, test_rosters,
             test_similarity):
    test()
