"""MkDocs hooks for the documentation site, and the `./dev site` command.

The pages are written for GitHub. The hooks give headings GitHub's anchors, expand `/*` entries in
the navigation and add pages for links that leave docs/. They also turn the state diagram into a
table, because the theme would load Mermaid from another site.
"""

import argparse
import os
import re
import subprocess
import sys
from collections.abc import Iterable, Iterator, Mapping
from html.parser import HTMLParser
from pathlib import Path, PurePosixPath
from typing import Any, Final

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files
from mkdocs.structure.pages import Page

from tools.markdown_format import slug
from tools.repository import ROOT

# Pages outside docs/, and their paths in the site.
EXTERNAL_PAGES: Final = {"helm/molecule/README.md": "operations/chart.md"}
# Directories that pages link to. The site shows each as one page that lists its files.
LISTED_DIRECTORIES: Final = ("examples/processes", "examples/complete", "examples/tests")
_LINK: Final = re.compile(r"(\]\()([^)\s#:]+)(#[^)\s]*)?(\))")
_CODE: Final = re.compile(r"(```.*?```|`[^`\n]*`)", re.DOTALL)
_MERMAID: Final = re.compile(r"```mermaid\nstateDiagram-v2\n(.*?)```", re.DOTALL)
_NAME_IN_TABLE: Final = re.compile(r"(?<=<td><code>)\w{25,}(?=</code>)")
# Attributes whose address a browser loads without a click.
_RESOURCE_ATTRIBUTES: Final = {"src", "srcset", "data", "poster"}


# --- MkDocs hooks --------------------------------------------------------------------------------


def on_config(config: MkDocsConfig) -> MkDocsConfig:
    """Use GitHub's heading anchors, so that the same links work in both places."""
    config.mdx_configs.setdefault("toc", {})["slugify"] = slug
    return config


def on_files(files: Files, config: MkDocsConfig) -> Files:
    """Add the pages from outside docs/ and expand the navigation."""
    for source, site_path in EXTERNAL_PAGES.items():
        files.append(File.generated(config, site_path, content=(ROOT / source).read_text("utf-8")))
    for directory in LISTED_DIRECTORIES:
        page = directory_page(ROOT / "docs" / directory)
        files.append(File.generated(config, f"{directory}.md", content=page))
    by_title = sorted(
        files.documentation_pages(), key=lambda file: file.content_string.partition("\n")[0].lower()
    )
    pages = [file.src_uri for file in by_title]
    config.nav = expand_navigation(config.nav or [], pages)
    return files


def on_page_markdown(markdown: str, page: Page, config: MkDocsConfig, files: Files) -> str:
    """Adapt a page's Markdown to the site."""
    del config, files
    return adapt_markdown(markdown, page.file.src_uri)


def on_page_content(html: str, page: Page, config: MkDocsConfig, files: Files) -> str:
    """Allow line breaks after the underscores of long names in tables."""
    del page, config, files
    return _NAME_IN_TABLE.sub(lambda match: match[0].replace("_", "_<wbr>"), html)


# --- transformations ------------------------------------------------------------------------------


def expand_navigation(entries: Iterable[Any], pages: Iterable[str]) -> list[Any]:
    """Replace each `directory/*` entry with its pages, and drop sections that are empty.

    `directory/*` matches the pages below the directory that no other entry names or matches more
    closely. They keep their order, except that a README is first. `*` matches the pages directly in
    docs/.
    """
    entries = list(entries)
    named = set(_leaves(entries))
    unlisted: dict[str, list[str]] = {entry: [] for entry in named if entry.endswith("*")}
    for page in sorted(pages, key=lambda page: not page.endswith("README.md")):
        patterns = [pattern for pattern in unlisted if _matches(pattern, page)]
        if patterns and page not in named:
            unlisted[max(patterns, key=len)].append(page)
    return _expand(entries, unlisted)


def _leaves(entries: Any) -> Iterator[str]:
    if isinstance(entries, str):
        yield entries
    else:
        for entry in entries.values() if isinstance(entries, Mapping) else entries:
            yield from _leaves(entry)


def _expand(entries: Iterable[Any], unlisted: Mapping[str, list[str]]) -> list[Any]:
    expanded: list[Any] = []
    for entry in entries:
        if isinstance(entry, str):
            expanded += unlisted.get(entry, [entry])
            continue
        for title, children in entry.items():
            if isinstance(children, str) and not children.endswith("*"):
                expanded.append({title: children})
            elif pages := _expand([children] if isinstance(children, str) else children, unlisted):
                expanded.append({title: pages})
    return expanded


def _matches(pattern: str, page: str) -> bool:
    directory = pattern.removesuffix("*")
    return page.startswith(directory) if directory else "/" not in page


def adapt_markdown(markdown: str, site_path: str) -> str:
    """Turn the state diagram into a table, and point links that leave docs/ to site pages."""
    markdown = _MERMAID.sub(lambda match: _transition_table(match[1]), markdown)
    source = {page: path for path, page in EXTERNAL_PAGES.items()}.get(
        site_path, f"docs/{site_path}"
    )
    parts = _CODE.split(markdown)
    for number in range(0, len(parts), 2):
        parts[number] = _LINK.sub(
            lambda match: "".join(
                (match[1], _site_address(match[2], source, site_path), match[3] or "", match[4])
            ),
            parts[number],
        )
    return "".join(parts)


def _site_address(address: str, source: str, site_path: str) -> str:
    target = os.path.normpath(PurePosixPath(source).parent / address)
    page = EXTERNAL_PAGES.get(target, target.removeprefix("docs/"))
    if page in LISTED_DIRECTORIES:
        page += ".md"
    elif target not in EXTERNAL_PAGES and source == f"docs/{site_path}":
        return address
    return os.path.relpath(page, PurePosixPath(site_path).parent)


def _transition_table(diagram: str) -> str:
    arrows: dict[str, list[str]] = {}
    for start, end in re.findall(r"(\S+) --> (\S+)", diagram):
        arrows.setdefault(start.replace("[*]", "(start)"), []).append(end.replace("[*]", "(end)"))
    rows = [f"| {start} | {', '.join(ends)} |" for start, ends in arrows.items()]
    return "\n".join(["| From | To |", "|---|---|", *rows])


def directory_page(directory: Path) -> str:
    """Return a page that shows every file of a directory under its name."""
    lines = [f"# {directory.name.capitalize()}", ""]
    for path in sorted(path for path in directory.rglob("*") if path.is_file()):
        kind = path.suffix.removeprefix(".")
        lines += [
            f"## {path.relative_to(directory)}",
            "",
            f"```{kind}",
            path.read_text("utf-8").rstrip(),
            "```",
            "",
        ]
    return "\n".join(lines)


class _ResourceParser(HTMLParser):
    def __init__(self) -> None:
        super().__init__()
        self.addresses: list[str] = []

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        attributes = {name: value or "" for name, value in attrs}
        names = _RESOURCE_ATTRIBUTES | (
            {"href"} if tag == "link" and attributes.get("rel") != "canonical" else set()
        )
        self.addresses += [attributes[name] for name in names & attributes.keys()]


def external_resources(page: str) -> list[str]:
    """Return the addresses on other sites that a browser would load to show this page."""
    parser = _ResourceParser()
    parser.feed(page)
    styles = re.findall(r"(?:url\(|@import)\s*['\"]?([^'\")\s]+)", page)
    return [
        address for address in (*parser.addresses, *styles) if re.match(r"(https?:)?//", address)
    ]


# --- ./dev site -----------------------------------------------------------------------------------


def main(arguments: list[str], config: Path = ROOT / "mkdocs.yml") -> int:
    """Build or serve the site, and return the exit code of MkDocs."""
    parser = argparse.ArgumentParser(prog="./dev site", description="Build the documentation site.")
    parser.add_argument(
        "--serve", action="store_true", help="serve at http://127.0.0.1:8000 with live reload"
    )
    parser.add_argument(
        "--into",
        type=Path,
        default=ROOT / "build" / "site",
        help="output directory (default: build/site)",
    )
    options = parser.parse_args(arguments)
    # `--quiet` must not be added: it hides the warnings that `--strict` counts.
    verb = ["serve"] if options.serve else ["build", "--site-dir", str(options.into.resolve())]
    command = [
        sys.executable,
        "-m",
        "mkdocs",
        *verb,
        "--strict",
        "--config-file",
        str(config),
    ]
    try:
        code = subprocess.run(
            command, env={**os.environ, "NO_MKDOCS_2_WARNING": "1"}, check=False
        ).returncode
    except KeyboardInterrupt:
        return 130
    if not code and not options.serve:
        sys.stdout.write(f"site: {options.into / 'index.html'}\n")
    return code


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
