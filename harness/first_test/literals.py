"""Write text as Python literals, so that it can only ever be data in the generated code."""

from collections.abc import Sequence
from typing import NamedTuple


class Code(NamedTuple):
    """An expression that gong has written itself. Its strings have single quotes."""

    source: str


def string(*parts: str | Code) -> str:
    """Return a string literal, or an f-string if some of the parts are code."""
    has_code = any(isinstance(part, Code) for part in parts)
    quote = _quote_for(parts)
    pieces = []
    for part in parts:
        if isinstance(part, Code):
            pieces.append(f"{{{part.source}}}")
            continue
        text = part.encode("unicode_escape").decode().replace(quote, f"\\{quote}")
        pieces.append(text.replace("{", "{{").replace("}", "}}") if has_code else text)
    prefix = "f" if has_code else ""
    return f"{prefix}{quote}{''.join(pieces)}{quote}"


def raw_string(pattern: str) -> str:
    """Return a literal for a regular expression, without doubled backslashes if that is possible."""
    quote = _quote_for([pattern])
    if quote in pattern or not pattern.isprintable() or pattern.endswith("\\"):
        return string(pattern)
    return f"r{quote}{pattern}{quote}"


def _quote_for(parts: Sequence[str | Code]) -> str:
    if any("'" in part.source for part in parts if isinstance(part, Code)):
        return '"'
    return "'" if any('"' in part for part in parts if isinstance(part, str)) else '"'
