"""Types the Python blocks of a page at one prompt. A line must print what its comment shows after `=>`.

Usage: typed.py PAGE [HEADING]. With a heading, only that section is typed, and its output is printed instead of TAP.
"""
import code
import contextlib
import doctest
import io
import re
import sys


class Prompt(code.InteractiveConsole):
    def showtraceback(self):
        print(sys.exc_info()[0].__name__)
        self.raised = True

    def showsyntaxerror(self, *arguments, **options):
        self.showtraceback()

    def enter(self, line):
        self.raised = False
        with contextlib.redirect_stdout(io.StringIO()) as output:
            self.push(line)
        return output.getvalue()


with open(sys.argv[1], encoding="utf-8") as file:
    page = file.read()
prompt = Prompt()
if len(sys.argv) > 2:
    page = page.split(f"\n## {sys.argv[2]}")[1].split("\n## ")[0]
for block in re.findall(r"^```python\n(.*?)^```", page, re.M | re.S):
    for line in block.split("\n"):
        came = prompt.enter(line)
        shown = line.partition("# => ")[2]
        if len(sys.argv) > 2:
            print(came, end="")
        elif shown or prompt.raised:
            fits = shown and doctest.OutputChecker().check_output(shown + "\n", came, doctest.ELLIPSIS)
            print(f"ok - {line.partition('#')[0].strip()}" if fits else f"not ok - {line}\n# it printed {came!r}")
