#!/usr/bin/env -S python3 -B
"""Builds the manual as a static web site with search, and with the playground and the assignments' editor inside it.
Its first page is the lesson "What if a computer fails?", and the README becomes the manual's overview.
The site is for students too, so it lacks the answers to the exercises and the solutions of the assignments.

The exit status is 1 if a link is dead, or if a page is missing from the navigation in scripts/manual/mkdocs.yml."""

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
import textwrap
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

EXAMPLES = """examples:
  make site
  python3 -m http.server --bind 127.0.0.1 -d build/site"""
CONFIG = Path(__file__).resolve().with_name("mkdocs.yml")
LINK = re.compile(r"(?<=\]\()[^)\s]+(?=\))")
FENCE_OR_ITEM = re.compile(r"(?m)^```[\s\S]*?^```$|^(?P<marker>\d+\. |- ).*\n(?P<rest>(?:\n?  .*\n)*)")
WHOLE_LINK = re.compile(r"\[([^][]+)\]\(([^)\s#]+)[^)\s]*\)")
WITHHELD = re.compile(r"docs/course/.*(answers|internals).*|src/course/.*(solution|mistakes|lazy).*|"
                      r"tests/cluster/course/.*")
OVERVIEW = "overview.md"  # MkDocs would turn README.md into index.html.
NOT_EXPORTED = "docs/contributing.md"  # by scripts/lab/export.py
# The course's pages assume a local web server, for `make site` or for `make playground`, or else a local cluster.
LOCAL_PAGES = {"http://localhost:8000/editor/": "editor", "http://localhost:8000/": "playground",
               "http://localhost:7900/": ""}


def indent_item(block: re.Match[str]) -> str:
    """GitHub aligns the content of a list item with its first word, whereas MkDocs needs four spaces."""
    if not block["rest"]:
        return block[0]
    return block[0].removesuffix(block["rest"]) + textwrap.indent(block["rest"], " " * (4 - len(block["marker"])))


def add_editor(editor: Path, source: Path) -> None:
    """Also puts a button below the title of each page that leads to the editor."""
    shutil.copytree(editor, source / "editor")
    queries = {"README": "", "browser": "", **{runner.stem: f"?{runner.stem}" for runner in editor.glob("*.wasm")}}
    for name, query in queries.items():
        page = source / f"docs/course/assignments/{name}.md"
        button = f'<a class="md-button" href="../../../editor/index.html{query}">Solve in your browser</a>'
        page.write_text(page.read_text(encoding="utf-8").replace("\n", f"\n\n{button}\n", 1), encoding="utf-8")


def stage(tree: Path, playground: Path, source: Path) -> None:
    """Keeps the repository's layout, so that links between pages need no change."""
    shutil.copytree(tree / "docs", source / "docs", ignore=lambda folder, names: [
        name for name in names if WITHHELD.fullmatch(os.path.relpath(Path(folder, name), tree))])
    shutil.copy(tree / "README.md", source / OVERVIEW)
    for asset in ("site.css", "site.js"):
        shutil.copy(CONFIG.with_name(asset), source)
    for page in list(source.rglob("*.md")):
        def withhold(link: re.Match[str]) -> str:
            is_withheld = WITHHELD.fullmatch(os.path.relpath(page.parent / link[2], source))
            return f"{link[1]} (in the full Gureum repository)" if is_withheld else link[0]

        def relink(link: re.Match[str]) -> str:
            for address, folder in LOCAL_PAGES.items():
                if link[0].startswith(address):
                    return os.path.relpath(source / folder / "index.html", page.parent) + link[0].removeprefix(address)
            path = os.path.relpath(page.parent / urlsplit(link[0]).path, source)
            if path == "README.md":
                return link[0].replace("README.md", OVERVIEW)
            if path.startswith("docs/") or path.endswith(".md") or not (tree / path).is_file():
                return link[0]
            # A browser would download a source file instead of showing it.
            (source / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(tree / path, source / f"{path}.txt")
            return f"{urlsplit(link[0]).path}.txt"

        text = FENCE_OR_ITEM.sub(indent_item, page.read_text(encoding="utf-8"))
        page.write_text(LINK.sub(relink, WHOLE_LINK.sub(withhold, text)), encoding="utf-8")
    shutil.copytree(playground, source / "playground")
    shutil.copytree(playground.resolve().with_name("lesson"), source, dirs_exist_ok=True)
    add_editor(playground.resolve().with_name("editor"), source)
    for folder in ("playground", "editor"):  # navigation.js links only to the pages that this file names.
        (source / folder / "pages.txt").write_text("lesson course playground editor manual\n", encoding="utf-8")


def rank_pages_first(site: Path) -> None:
    workers = list(site.glob("assets/javascripts/workers/search*.js"))
    if not workers:
        raise RuntimeError("the theme has no search worker; install the mkdocs-material of scripts/deps.sh --site")
    for worker in workers:
        worker.write_bytes(CONFIG.with_name("ranking.js").read_bytes() + worker.read_bytes())


class Page(HTMLParser):
    def __init__(self, path: Path) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        self.links: set[str] = set()
        self.feed(path.read_text(encoding="utf-8"))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.anchors.update(value for name, value in attrs if name == "id" and value)
        self.links.update(value for name, value in attrs if name in ("href", "src") and value)


def dead_links(site: Path) -> list[str]:
    """MkDocs does not check sections. The fragment of a link to the playground is a setting, and no section."""
    pages = {path: Page(path) for path in (site / "index.html", site / "overview.html", site / "editor/index.html",
                                           site / "404.html", *site.glob("docs/**/*.html"))}
    dead = []
    for path, page in pages.items():
        for link in (url for url in map(urlsplit, sorted(page.links)) if not url.scheme):
            target = (path.parent / unquote(link.path)).resolve() if link.path else path
            lacks_section = link.fragment and target in pages and unquote(link.fragment) not in pages[target].anchors
            if lacks_section or not target.exists():
                dead.append(f"{path.relative_to(site)}: the link {link.geturl()} is dead")
    return dead


def unlisted_pages(tree: Path) -> list[str]:
    listed = set(re.findall(r"docs/\S+\.md", CONFIG.read_text(encoding="utf-8")))
    pages = {str(path.relative_to(tree)) for path in tree.glob("docs/**/*.md")}
    return [f"{page} is missing from the navigation in {CONFIG}" for page in sorted(pages - listed)
            if not WITHHELD.fullmatch(page)]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, epilog=EXAMPLES,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("playground", type=Path, metavar="PLAYGROUND",
                        help="the result of make playground; those of editor-files and lesson-files must be beside it")
    parser.add_argument("site", type=Path, metavar="SITE", help="a new directory for the site")
    parser.add_argument("--tree", type=Path, default=CONFIG.parents[2], metavar="DIR",
                        help="the directory with README.md and docs/ (default: this repository)")
    options = parser.parse_args()
    site = options.site.resolve()
    if site.exists():
        raise RuntimeError(f"{site} already exists; remove it, or name another directory")
    if not shutil.which("mkdocs"):
        raise RuntimeError("MkDocs is not installed; run scripts/deps.sh --site")
    with tempfile.TemporaryDirectory(prefix="gureum-site-") as name:
        stage(options.tree, options.playground, Path(name, "source"))
        shutil.copytree(CONFIG.with_name("theme"), Path(name, "theme"))
        config, text = Path(name, CONFIG.name), CONFIG.read_text(encoding="utf-8")
        config.write_text(text if (options.tree / NOT_EXPORTED).exists() else text.replace(f"- {NOT_EXPORTED}", ""),
                          encoding="utf-8")
        subprocess.run(["mkdocs", "build", "--quiet", "--config-file", config, "--site-dir", site], check=True)
    rank_pages_first(site)
    problems = unlisted_pages(options.tree) + dead_links(site)
    for problem in problems:
        print(problem, file=sys.stderr)
    return int(bool(problems))


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (OSError, RuntimeError, subprocess.CalledProcessError) as error:
        print(f"publish.py: {error}", file=sys.stderr)
        sys.exit(2)
