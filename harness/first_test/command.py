"""Translate the template of a command into the lines of an adapter's `command`."""

import re
import shlex
from typing import Final

from gong.harness.errors import InputError
from gong.harness.first_test.literals import Code, string

_PLACEHOLDER: Final = re.compile(
    r"\{(?P<list>all|others|bootstrap|join)"
    r"(?::(?P<item>(?:[^{}|]|\{[^{}]*\})*))?(?:\|(?P<separator>[^{}]*))?\}"
    r"|(?<!\$)\{(?P<field>[A-Za-z][^{}\"]*)\}"
)
_FIELD: Final = re.compile(r"(\w+)(?:\.(\w+))?(?:([+-])(\d{1,5}))?", re.ASCII)
_KNOWN: Final = (
    "{id}, {id-1}, {name}, {host}, {port}, {address}, {port.NAME}, {address.NAME}, {data}, {all}, "
    "{others}, {all:ITEM|SEPARATOR}, {bootstrap:TEXT} or {join:TEXT}"
)
_SHELL_OPERATOR: Final = re.compile(r"&&?|\|\|?|;|\d?[<>].*")


class Command:
    """A valid template. The constructor raises InputError."""

    def __init__(self, template: str) -> None:
        try:
            words = shlex.split(_PLACEHOLDER.sub("x", template))
        except ValueError as error:
            raise InputError(f"--command: {str(error).lower()}") from error
        if operator := next(filter(_SHELL_OPERATOR.fullmatch, words), None):
            raise InputError(f"--command: no shell runs it, so put {operator} into a script")
        template = template.replace("\\\n", " ").strip()
        self._template = f"env {template}" if re.match(r"\w+=", template) else template
        self.joins = "{join" in template
        self.has_first_start = self.joins or "{bootstrap" in template
        self.has_data = "{data}" in template
        source = "\n".join(self.lines(is_first=True))
        if not re.search(r"\.(port|address)\(\)", source):
            raise InputError("--command: pass {port} or {address}, where clients reach the node")
        subject = "each" if "each.port(" in source else r"\w+"
        self.assumes_localhost = not re.search(rf"{subject}\.(host|address)", source)

    def lines(self, *, is_first: bool = False) -> list[str]:
        """Return the body of a method that returns the command as one string."""
        lines: list[str] = []
        parts: list[str | Code] = []
        end = 0
        for found in _PLACEHOLDER.finditer(self._template):
            parts.append(self._template[end : found.start()])
            end = found.end()
            is_quoted = _ends_in_quotes(parts)
            if found["field"] == "data" and not is_quoted:
                parts.append(Code("shlex.quote(str(node.data))"))
            elif found["field"]:
                parts.append(_field(found["field"], "node"))
            elif is_first or found["list"] in ("all", "others"):
                name = "members" if found["list"] == "all" else found["list"]
                if any(line.startswith(name) for line in lines):
                    name += str(len(lines) + 1)
                lines.append(f"{name} = {_list(found)}")
                # The list of a single node's peers is empty, and must still be an argument.
                is_one_word = found["list"] == "others" and not re.search(r"[\s'\"]", found[0])
                quote = "'" if is_one_word and not is_quoted else ""
                parts += [quote, Code(name), quote]
            elif self._template[end : end + 1] in ("", " "):
                parts[-1] = str(parts[-1]).removesuffix(" ")
        return [*lines, f"return {string(*parts, self._template[end:])}"]


def _ends_in_quotes(parts: list[str | Code]) -> bool:
    try:
        shlex.split("".join(part for part in parts if isinstance(part, str)))
    except ValueError:
        return True
    return False


def _list(found: re.Match[str]) -> str:
    item = found["item"] or "{address}"
    if found["list"] == "bootstrap":
        return f'{_item(item, "node")} if node.number == 1 else ""'
    if found["list"] == "join":
        return f'{_item(item, "node.all[0]")} if node.number > 1 else ""'
    separator = string("," if found["separator"] is None else found["separator"])
    return f"{separator}.join({_item(item, 'each')} for each in node.{found['list']})"


def _item(template: str, node: str) -> str:
    if template == "{address}":
        return f"{node}.address()"
    pieces = enumerate(re.split(r"\{([^{}]*)\}", template))
    return string(*(_field(piece, node) if index % 2 else piece for index, piece in pieces))


def _field(text: str, node: str) -> Code:
    found = _FIELD.fullmatch(text)
    name, port, sign, amount = found.groups() if found else ("", "", "", "")
    if name in ("port", "address"):
        source = f"{node}.{name}({port!r})" if port else f"{node}.{name}()"
    elif name in ("id", "name", "host", "data") and not port:
        source = f"{node}.{'number' if name == 'id' else name}"
    else:
        raise InputError(f"--command: {{{text}}} is not a placeholder; use {_KNOWN}")
    if sign and name not in ("id", "port"):
        raise InputError(f"--command: {{{text}}}: only an id or a port is a number")
    return Code(f"{source} {sign} {int(amount)}" if sign else source)
