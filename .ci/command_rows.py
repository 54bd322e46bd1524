"""Rows describe the command line: finds C code that asks for an option which no row has, or that decides by a command's words."""

import re
from collections.abc import Iterator

from sentences import SEARCH, arguments

FOLDER = "manager/clients/cli/"
# They print the help, or look a command up by what was typed.
WORD_READERS = tuple(FOLDER + "shell/" + name for name in ("completion.c", "dispatch.c", "help.c", "option_places.c", "options.c", "other_words.c"))
ROW = re.compile(r'\b(?:OPTION|FLAG)\("(--[a-z-]+)"')
# A text that is an option's name and nothing else.
OPTION_NAME = re.compile(r'"(--[a-z][a-z-]*)"')
OPTION_READER = re.compile(r"\b(?:options_(?:get|has|find|is)\w*|command_option|cli_put_number|read_addr\w*|take_list|lacks_socket)\(")
COMMAND_WORD = re.compile(r"\b(?:c|command)->(?:noun|verb)\b|\boperands\[0\]")


def breaches(sources: dict[str, str]) -> Iterator[str]:
    """`sources` has the text of each file."""
    own = {path: code for path, code in sources.items() if path.startswith(FOLDER)}
    known = {name for code in own.values() for name in ROW.findall(code)}
    for path, code in own.items():
        for call in OPTION_READER.finditer(code):
            for name in sorted(set(OPTION_NAME.findall(arguments(code, call.end()))) - known):
                yield f"{path}:{line_of(code, call)}: no row has the option {name}"
        for call in SEARCH.finditer(code):
            if path not in WORD_READERS and COMMAND_WORD.search(arguments(code, call.end())):
                yield f"{path}:{line_of(code, call)}: decides by a command's words: give its row a field instead"


def line_of(code: str, match: re.Match[str]) -> int:
    return code.count("\n", 0, match.start()) + 1
