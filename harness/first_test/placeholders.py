"""Translate text with placeholders, such as `{address}` and `{all:{id}|;}`, into Python."""

import re
import shlex
from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

from gong.harness.errors import InputError
from gong.harness.first_test.literals import Code, string

_LIST: Final = re.compile(r"\{(?P<list>all|others|bootstrap|join)[:|}]")
_FIELD: Final = re.compile(r"(?<!\$)\{(?![^{}]*[:=]\s)([A-Za-z][^{}\"\n]*)\}")
"""Other braces, such as those of JSON, of `{key: value}` or of `${NAME}`, are text."""
_PLACEHOLDER: Final = re.compile(f"{_LIST.pattern}|{_FIELD.pattern}")
_NAME: Final = re.compile(r"(\w+)(?:\.(\w+))?(?:([+-])(\d{1,5}))?", re.ASCII)
_KNOWN: Final = (
    "{id}, {id-1}, {name}, {host}, {port}, {address}, {port.NAME}, {address.NAME}, {data}, {all}, "
    "{others}, {all:ITEM|SEPARATOR}, {bootstrap:TEXT} or {join:TEXT}"
)
_SHELL_OPERATOR: Final = re.compile(r"&&?|\|\|?|;|\d?[<>].*")
_MARK: Final = "\0"
"""It stands for a placeholder while a template is split. No argument of gong can contain it."""


class Field(NamedTuple):
    """A placeholder for one value, such as `{port+1}`."""

    name: str


class Listing(NamedTuple):
    """A placeholder with a template of its own, such as `{all:{id}|;}` or `{join:{address}}`."""

    name: str
    item: str
    separator: str


Piece = str | Field | Listing


class Translator:
    """Translates templates for the body of one method. Its methods raise InputError."""

    def __init__(self, flag: str, *, node: str = "node", own: Mapping[str, Code] = {}) -> None:
        """`node` is the code for the node that the templates describe. `own` has further fields."""
        self.lines: list[str] = []
        """The statements that must precede the expressions."""
        self._flag = flag
        self._node = node
        self._own = own

    def split(self, template: str) -> list[Piece]:
        """Return the text at the even indices, and the placeholders at the odd ones."""
        pieces: list[Piece] = []
        end = 0
        while found := _PLACEHOLDER.search(template, end):
            pieces.append(template[end : found.start()])
            if found["list"]:
                listing, end = self._listing_at(template, found)
                pieces.append(listing)
            else:
                pieces.append(Field(found[0][1:-1]))
                end = found.end()
        return [*pieces, template[end:]]

    def _listing_at(self, template: str, opening: re.Match[str]) -> tuple[Listing, int]:
        """Return the list that begins here, and its end. An item may have braces of its own."""
        depth, bar = 1, None
        for index in range(opening.end() - 1, len(template)):
            depth += {"{": 1, "}": -1}.get(template[index], 0)
            if depth == 1 and bar is None and template[index] == "|":
                bar = index
            elif depth == 0:
                item = template[opening.end() : bar or index]
                separator = "," if bar is None else template[bar + 1 : index]
                return Listing(opening["list"], item or "{address}", separator), index + 1
        raise InputError(f"{self._flag}: {opening[0]}… lacks its closing brace")

    def split_command(self, template: str) -> list[Piece]:
        """Like `split`, for the words of a command, which may begin with `NAME=value`."""
        template = template.replace("\\\n", " ").strip()
        pieces = self.split(f"env {template}" if re.match(r"\w+=", template) else template)
        try:
            words = shlex.split(_marked(pieces))
        except ValueError as error:
            raise InputError(f"{self._flag}: {str(error).lower()}") from error
        if not words:
            raise InputError(f"{self._flag}: the command is empty")
        if operator := next(filter(_SHELL_OPERATOR.fullmatch, words), None):
            operator = operator.replace(_MARK, "…")
            raise InputError(f"{self._flag}: no shell runs it, so put {operator} into a script")
        return pieces

    def text(self, template: str) -> str:
        """Return an expression for the text. Nothing in it is quoted or split."""
        return string(*map(self.part, self.split(template)))

    def words(self, template: str) -> str:
        """Return an expression for a list of arguments. It splits the template, and never a value."""
        pieces = self.split_command(template)
        indices = iter(range(1, len(pieces), 2))
        arguments = []
        for word in shlex.split(_marked(pieces)):
            first, *texts = word.split(_MARK)
            parts: list[str | Code] = [first]
            is_split = False
            for text in texts:
                index = next(indices)
                parts += [self.part(pieces[index]), text]
                is_split = has_several_words(pieces[index]) and not ends_in_quotes(pieces[:index])
            code = parts[1].source if word == _MARK and isinstance(parts[1], Code) else None
            if code and is_split:
                arguments.append(f"*{code}.split()")
            else:
                arguments.append(code or string(*parts))
        return f"[{', '.join(arguments)}]"

    def part(self, piece: Piece) -> str | Code:
        """Return a part of an f-string. A list gets a variable, which `lines` assigns."""
        if isinstance(piece, str):
            return piece
        if isinstance(piece, Field):
            return self._own.get(piece.name) or self._field(piece.name, self._node)
        name = "members" if piece.name == "all" else piece.name
        if any(line.startswith(name) for line in self.lines):
            name += str(len(self.lines) + 1)
        self.lines.append(f"{name} = {self._list(piece)}")
        return Code(name)

    def _list(self, listing: Listing) -> str:
        node, item = self._node, listing.item
        if listing.name == "bootstrap":
            return f'{self._item(item, node)} if {node}.number == 1 else ""'
        if listing.name == "join":
            return f'{self._item(item, f"{node}.all[0]")} if {node}.number > 1 else ""'
        items = f"{self._item(item, 'each')} for each in {node}.{listing.name}"
        return f"{string(listing.separator)}.join({items})"

    def _item(self, template: str, node: str) -> str:
        if template == "{address}":
            return f"{node}.address()"
        parts: list[str | Code] = []
        for piece in self.split(template):
            if isinstance(piece, Listing):
                raise InputError(f"{self._flag}: {{{piece.name}}} cannot be a part of a list")
            if isinstance(piece, Field):
                parts.append(self._field(piece.name, node))
            elif '{{"' in template:  # that is never JSON, so the braces are doubled as in Python
                parts.append(piece.replace("{{", "{").replace("}}", "}"))
            else:
                parts.append(piece)
        return string(*parts)

    def _field(self, text: str, node: str) -> Code:
        found = _NAME.fullmatch(text)
        name, port, sign, amount = found.groups() if found else ("", "", "", "")
        if name in ("port", "address"):
            source = f"{node}.{name}({port!r})" if port else f"{node}.{name}()"
        elif name in ("id", "name", "host", "data") and not port:
            source = f"{node}.{'number' if name == 'id' else name}"
        else:
            raise InputError(
                f"{self._flag}: {{{text}}} is not a placeholder; use {_KNOWN}. If the brace is "
                "text, put a space after it"
            )
        if sign and name not in ("id", "port"):
            raise InputError(f"{self._flag}: {{{text}}}: only an id or a port is a number")
        return Code(f"{source} {sign} {int(amount)}" if sign else source)


def has_several_words(piece: Piece) -> bool:
    """Return whether this is a list that a shell would split, or whose quotes it would remove."""
    return isinstance(piece, Listing) and bool(re.search(r"[\s'\"]", piece.item + piece.separator))


def ends_in_quotes(pieces: Iterable[Piece]) -> bool:
    """Return whether a shell would take the next piece for a part of a quoted word."""
    try:
        shlex.split(_marked(pieces))
    except ValueError:
        return True
    return False


def _marked(pieces: Iterable[Piece]) -> str:
    return "".join(piece if isinstance(piece, str) else _MARK for piece in pieces)
