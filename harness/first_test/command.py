"""Translate the templates of a node's command and files into the lines of an adapter's methods."""

import re
from collections.abc import Sequence
from pathlib import PurePosixPath

from gong.harness.errors import InputError
from gong.harness.first_test.literals import Code, string
from gong.harness.first_test.placeholders import (
    Field,
    Listing,
    Translator,
    ends_in_quotes,
    has_several_words,
)


class Command:
    """How to start a node. The constructor raises InputError."""

    def __init__(
        self,
        template: str,
        files: Sequence[str] = (),
        *,
        user: str | None = None,
        timeout_s: float | None = None,
    ) -> None:
        """Each of the `files` is `NAME=TEMPLATE`. `timeout_s` replaces the usual limit of a start."""
        self.user, self.timeout_s = user, timeout_s
        self._pieces = Translator("--command").split_command(template)
        self.file_lines = _lines_for(files)
        """The statements that write the files."""
        self.joins = any(re.search(r"\{join[:}]", text) for text in (template, *files))
        self.has_first_start = self.lines(is_first=True) != self.lines()
        source = "\n".join([*self.lines(is_first=True), *self.file_lines])
        if not re.search(r"\.(port|address)\(\)", source):
            raise InputError(
                "--command: pass {port} or {address}, where clients reach the node, or put it "
                "into a --file"
            )
        subject = "each" if "each.port(" in source else r"\w+"
        self.assumes_localhost = not re.search(rf"{subject}\.(host|address)", source)
        self.needs_shlex = "shlex.quote(" in source

    def lines(self, *, is_first: bool = False) -> list[str]:
        """Return the body of a method that returns the command."""
        translator = Translator("--command")
        parts: list[str | Code] = []
        for index, piece in enumerate(self._pieces):
            is_quoted = ends_in_quotes(self._pieces[:index])
            if piece == Field("data") and not is_quoted:
                parts.append(Code("shlex.quote(str(node.data))"))
            elif not isinstance(piece, Listing):
                parts.append(translator.part(piece))
            elif is_first or piece.name in ("all", "others"):
                # The list of a single node's peers is empty, and must still be an argument.
                is_one_word = piece.name == "others" and not has_several_words(piece)
                quote = "'" if is_one_word and not is_quoted else ""
                parts += [quote, translator.part(piece), quote]
            elif self._ends_word(index):
                parts[-1] = str(parts[-1]).removesuffix(" ")
        command = f"USER.command({string(*parts)})" if self.user else string(*parts)
        return [*translator.lines, f"return {command}"]

    def _ends_word(self, index: int) -> bool:
        following = self._pieces[index + 1 :]
        return following == [""] or str(following[0]).startswith(" ")


def _lines_for(files: Sequence[str]) -> list[str]:
    translator = Translator("--file")
    lines = []
    for file in files:
        name, equals, template = file.partition("=")
        path = PurePosixPath(name)
        if not (equals and path.name) or path.is_absolute() or ".." in path.parts:
            raise InputError(
                f"--file: expected NAME=TEMPLATE, with a name in the node's directory, not {name!r}"
            )
        # The shell's $(cat FILE) drops the last line feed, which some parsers need.
        text = translator.text(template if template.endswith("\n") else f"{template}\n")
        lines.append(f"path = node.data / {string(name)}")
        if len(path.parts) > 1:
            lines.append("path.parent.mkdir(parents=True, exist_ok=True)")
        lines.append(f"path.write_text({text})")
    return [*translator.lines, *lines]
