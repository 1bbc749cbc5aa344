# SPDX-License-Identifier: MIT
"""Makes a site of pages that are written to be read as files."""

import itertools
import json
import logging
import os
import re
from html import unescape
from pathlib import Path
from typing import Any
from urllib.parse import unquote

from mkdocs.structure.files import File

log = logging.getLogger("mkdocs.hooks")  # a warning fails the build

LINK = re.compile(r"(?<=\]\()[\w./@-]+(?=[#)])")
ROW = re.compile(r'<a id="([^"]+)"></a><code>([^(<]+)(.*?)</tr>', re.DOTALL)
ITEM = re.compile(r"^- \[([^]]+)\]\(([^)#]+)\)", re.MULTILINE)


def anchor_of(heading: str, separator: str) -> str:
    """Returns the anchor that GitHub gives a heading."""
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", separator)


def sections_of(docs: Path, index: str, listed: set[str]) -> list[Any]:
    """Reads an index. A README.md other than that of the reference stands for
    all pages of its directory."""
    sections = []
    for text in (docs / index).read_text().split("\n## ")[1:]:
        items = []
        for title, link in ITEM.findall(text):
            path = str(Path(index).parent / link)
            entry: Any = path
            listed.add(path)
            if path == "reference/README.md":
                items += [{title: path}, *sections_of(docs, path, listed)]
                continue
            if path.endswith("/README.md"):
                entry = sorted(str(page.relative_to(docs))
                               for page in (docs / path).parent.glob("*.md"))
                listed.update(entry)
            items.append({title.replace("`", ""): entry})
        sections.append({text.splitlines()[0]: items})
    return sections


def navigation(docs: Path) -> list[Any]:
    listed = {"README.md"}
    sections = sections_of(docs, "README.md", listed)
    for page in sorted(docs.rglob("*.md")):
        if str(page.relative_to(docs)) not in listed:
            log.warning("the index does not list %s", page)
    return ["README.md", *sections]


def on_config(config: Any) -> None:
    config["nav"] = navigation(Path(config["docs_dir"]))
    config["mdx_configs"]["toc"]["slugify"] = anchor_of


def target_of(file: Any, link: str) -> Path:
    return Path(os.path.normpath(Path(file.abs_src_path).parent / link))


def on_files(files: Any, config: Any) -> None:
    """Adds the files outside docs/ that pages link to, such as the course."""
    docs = Path(config["docs_dir"])
    unread = list(files.documentation_pages())
    while unread:
        page = unread.pop()
        for link in LINK.findall(Path(page.abs_src_path).read_text()):
            target = target_of(page, link)
            if target.is_relative_to(docs) or not target.is_file():
                continue
            path = str(target.relative_to(docs.parent))
            if not files.get_file_from_path(path):
                file = File(path, str(docs.parent), config["site_dir"], False)
                files.append(file)
                if file.is_documentation_page():
                    unread.append(file)


def first_page(docs: Path) -> str:
    """Returns the project's README, with links that start from docs/."""
    text = (docs.parent / "README.md").read_text()
    return LINK.sub(lambda link: os.path.relpath(docs.parent / link[0], docs),
                    text.split("\n## Documentation\n")[0])


def on_page_markdown(markdown: str, page: Any, files: Any, **_: Any) -> str:
    """Redirects links to where the site has their files."""
    if page.file.src_uri == "README.md":  # the menu already shows the index
        markdown = first_page(Path(page.file.abs_src_path).parent)
    places = {Path(file.abs_src_path): file.src_uri for file in files}

    def redirected(link: re.Match[str]) -> str:
        place = places.get(target_of(page.file, link[0]))
        if not place:
            return link[0]
        return str(os.path.relpath(place, Path(page.file.src_uri).parent))

    return LINK.sub(redirected, markdown)


def on_page_content(html: str, **_: Any) -> str:
    """Gives each cell its column's title, which a phone shows beside it."""
    def labelled(table: re.Match[str]) -> str:
        titles = itertools.cycle(re.findall(r"<th\b[^>]*>(.*?)</th>", table[0]))

        def cell(_: re.Match[str]) -> str:
            title = re.sub('<[^>]*>|"', "", next(titles))
            return f'<td data-column="{title}"'

        return re.sub("<td", cell, table[0])

    return re.sub("<table>.*?</table>", labelled, html, flags=re.DOTALL)


def check_anchors(site: Path) -> None:
    """MkDocs checks only the file of a link."""
    pages = {path: path.read_text() for path in site.rglob("*.html")}
    for path, html in pages.items():
        for file, anchor in re.findall(r'href="([^":#]*)#([^"]+)"', html):
            target = (path.parent / (file or path.name)).resolve()
            if f'id="{unquote(anchor)}"' not in pages.get(target, ""):
                log.warning("%s links to %s#%s, which is no heading",
                            path.relative_to(site), file, anchor)


def add_rows(entries: list[dict[str, Any]], site: Path) -> None:
    """Makes each row of a table that has an anchor a section of the search."""
    for path in sorted(site.rglob("*.html")):
        for anchor, name, rest in ROW.findall(path.read_text()):
            entries.append({"location": f"{path.relative_to(site)}#{anchor}",
                            "title": name,
                            "text": unescape(re.sub("<[^>]*>", " ", rest))})


def add_phrases(entries: list[dict[str, Any]], path: Path) -> None:
    """Gives sections the words with which readers search for them."""
    sections = {entry["location"]: entry for entry in entries}
    for link, text in re.findall(r"^(\S+\.md#\S+)\n((?:  .*\n)+)",
                                 path.read_text(), re.MULTILINE):
        if section := sections.get(link.replace(".md#", ".html#")):
            section["phrases"] = text
            sections[section["location"].split("#")[0]]["text"] += text
        else:
            log.warning("%s names %s, which is no heading", path.name, link)


def on_post_build(config: Any) -> None:
    site = Path(config["site_dir"]).resolve()
    check_anchors(site)
    index = json.loads((site / "search/search_index.json").read_text())
    add_rows(index["docs"], site)
    add_phrases(index["docs"], Path(config["docs_dir"]) / "search.txt")
    # A page that is opened as a file may load scripts, but no JSON.
    (site / "search/texts.js").write_text(
        f"const TEXTS = {json.dumps(index['docs'])};\n")
