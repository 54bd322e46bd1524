"""The rules for the manual. Each yields its findings as "FILE:LINE: text"."""

import re
from collections.abc import Iterator

import printed
from advice import advice
from names import Names, other_names
from repository import CONFIGURATION, PRINTED_BY_PROGRAMS, Repository

# The pages for operators that may name tests and benchmarks.
NAME_TESTS = ("docs/reference/performance.md", "docs/reference/dpdk-performance.md", "docs/reference/survival.md", "docs/reference/nat-behaviour.md")
INSTALLED = ("docs/", "deploy/")  # the packages have no other folder that a page could link to
CONFIGURATION_READERS = ("/io/config.c", "/io/node_config.c", "/bgp/bgp_config.c", "/gateway/config.c", "manager/config/config.c")
COLUMNS = 160
PAGE_WORDS = 4000  # of each page for operators that a person wrote
TOTAL_WORDS = 130000  # of all Markdown, as `wc -w` counts them, without these lists:
LISTS = ("docs/reference/api.md", "docs/reference/commands.md", "docs/reference/metrics.md")
DIP = re.compile(r"\bDIPs?\b(?!-)")  # DIP-PACKETS is a column
DIP_AS_BACKEND = re.compile(r"(?i)\b((un)?(healthy|drained)|eligible|endpoint's|drain(s|ing)? (a|the|its)) DIPs?\b"
                            r"|\bDIPs? (of (an|the|its) endpoint|(is|are) (not )?((un)?(healthy|drained)|eligible))\b")


def links(repository):
    linked = set()
    for page in repository.pages.values():
        for number, path, anchor in page.links():
            target = repository.pages.get(path)
            if path not in repository.paths:
                yield f"{page.path}:{number}: link to {path}: no such file"
            elif page.path.startswith("docs/") and not path.startswith(INSTALLED):
                yield f"{page.path}:{number}: link to {path}: the packages do not install it"
            elif target and anchor and anchor not in target.anchors:
                yield f"{page.path}:{number}: link to {path}: no heading #{anchor}"
            if path != page.path:
                linked.add(path)
    for page in repository.pages.values():
        if page.path.startswith("docs/") and not (page.path in linked or page.is_record):
            yield f"{page.path}:1: no page links here: add it to docs/README.md"


def paths_of_pages(repository):
    """Comments, messages, packaging and tests name pages, too. A decision may be named by its number alone."""
    known = repository.paths | other_names(repository) | {path[:len("docs/adr/001")] for path in repository.paths if path.startswith("docs/adr/")}
    for path, text in repository.files.items():
        if path.startswith("tests/docs/") or "docs/" not in text:
            continue
        for number, line in enumerate(text.splitlines(), 1):
            for named in re.findall(r"(?<![\w-])(?:tests/)?docs/[\w./-]*", re.sub(r"https?://\S+", "", line)):
                named = named.rstrip("./")
                if named not in known:
                    yield f"{path}:{number}: {named}: no such file"


def printed_paths(repository: Repository) -> Iterator[str]:
    """Programs, units and alerts name the installed pages, whose paths lack "docs/"."""
    for path, text in repository.files.items():
        if path.endswith(".md") or path.startswith("tests/"):
            continue
        for match in re.finditer(r"\b((?:start|guides|reference|internals)/[\w-]+\.md)(?:#([\w-]+))?", re.sub(r'"[\s\\]+"', "", text)):  # joins C's literals
            page = repository.pages.get(f"docs/{match[1]}")
            if page is None or (match[2] and match[2] not in page.anchors):
                yield f"{path}: the manual has no {match[0]}"


def names(repository):
    known = Names(repository)
    for page in repository.pages.values():
        if page.is_record or page.path in PRINTED_BY_PROGRAMS:
            continue
        is_public = page.is_for_operators and page.path not in NAME_TESTS
        for number, span in page.spans():
            yield from (f"{page.path}:{number}: {fault}" for fault in known.span_faults(span, is_public))
        for number, line, language in page.code:
            yield from (f"{page.path}:{number}: {fault}" for fault in known.code_faults(line, language, is_public))


def line_lengths(repository):
    for page in repository.pages.values():
        if page.is_guide or page.path == "README.md":
            for number, line in page.prose:
                if len(line) > COLUMNS and not line.startswith("|"):
                    yield f"{page.path}:{number}: {len(line)} characters, at most {COLUMNS} are allowed outside tables"


def one_word_each(repository: Repository) -> Iterator[str]:
    """The guides say site, backend and floating IP. The reference also has the words of commands and fields."""
    for page in repository.pages.values():
        if not (page.is_guide or page.path == "README.md"):
            continue
        for number, text in page.paragraphs():
            is_about_orchestrator = any(name.lower() in page.path or name in text for name in ("Kubernetes", "Incus", "Proxmox"))
            if re.search(r"(?i)\bclusters?\b", text) and not is_about_orchestrator:
                yield f'{page.path}:{number}: write "site", or say that the cluster is one of Kubernetes'
            if re.search(r"(?i)\bwhole VIPs?\b", text):
                yield f'{page.path}:{number}: write "floating IP", not "whole VIP"'
            if phrase := DIP_AS_BACKEND.search(text):
                yield f'{page.path}:{number}: "{phrase[0]}" means a backend, so write "backend"'
        with_dips = [(number, text) for number, text in page.paragraphs() if DIP.search(text)]
        if with_dips and "address" not in with_dips[0][1]:
            yield f'{page.path}:{with_dips[0][0]}: write "backend", or say at the first use that a DIP is an address'


def budgets(repository):
    for page in repository.written_pages():
        if (page.is_for_operators or page.is_template) and page.words > PAGE_WORDS:
            yield f"{page.path}: {page.words} words, the budget is {PAGE_WORDS}"
    total = sum(len(page.text.split()) for page in repository.pages.values() if page.path not in LISTS)
    if total > TOTAL_WORDS:
        yield f"all pages together: {total} words, the budget is {TOTAL_WORDS}"


def printed_pages(repository):
    try:
        for path, text in printed.pages(repository):
            if repository.files.get(path) != text:
                yield f"{path}:1: differs from its template or the source: run tests/docs/check --print"
    except ValueError as error:
        yield str(error)


def configuration_fields(repository):
    described = set(re.findall(r"[`.](\w+)(?=[`.])", repository.files.get(CONFIGURATION, "")))
    for path, text in repository.files.items():
        if path.endswith(CONFIGURATION_READERS):
            for field in sorted(set(re.findall(r'\b(?:json_reader|read)_(?!fail)\w+\(&?\w+, "(\w+)"', text)) - described):
                yield f"{path}: {CONFIGURATION} lacks the field `{field}`"


def synopses(repository):
    """A synopsis has only command lines: macros for their words, and breaks between them."""
    for path, text in repository.files.items():
        section = re.search(r"^\.SH SYNOPSIS\n(.*?)^\.SH", text, flags=re.S | re.M) if path.startswith("docs/man/") else None
        for line in section[1].splitlines() if section else ():
            if not re.match(r"\.([BIR]{1,2} |br$)|\\&\.\.\.$", line):
                yield f"{path}: the synopsis has a line that is no part of a command line: {line[:40]}"


def findings(repository):
    rules = (links, paths_of_pages, printed_paths, names, advice, line_lengths, one_word_each, budgets, printed_pages, configuration_fields, synopses)
    return [finding for rule in rules for finding in rule(repository)]
