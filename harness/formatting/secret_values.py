"""Recognize the secrets that gong was given, and mask them in what it stores or prints.

A mask is as long as its secret, so that offsets into logs and the framing of protocols stay valid.
A value that is masked by mistake makes logs and calls harder to read. The less a variable's name
says, the more its value must therefore look like a secret.
"""

import html
import json
import re
from base64 import b64encode
from bisect import bisect_right
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import contextmanager
from typing import Any, Final
from urllib.parse import quote, quote_plus, unquote

lazy from gong.harness.errors import InputError

type Variable = tuple[str, str]
"""A name and a value."""
type Mask = Callable[[bytes], bytes]

_LENGTH_MIN: Final = 6
_RANDOM_LENGTH_MIN: Final = 16
_CERTAIN_NAME: Final = re.compile(
    r"(?i)(pass(word|wd|phrase|code)?|.(?<!old)pwd|secret|token|credentials?|masterauth"
    r"|(api|access|secret|private)[_-]?key)$"
)
_LIKELY_NAME: Final = re.compile(
    r"(?i)secret|token|passw|credential|key$|(^|[_.-])(keys?|pass|pw|auth|authorization|salt|pepper"
    r"|private|cookie|sig|signature|sk|pat|jwt|bearer|dsn|licen[sc]e)($|[_.-])"
)
_HARMLESS_NAME: Final = re.compile(
    r"(?i)(routing|partition|queue|cache|sort|public)_key$"
    r"|_(file|path|dir|host|name|prefix|model|class|backend|domain|ttl|lifetime)$"
)
_ACCOUNT_NAME: Final = re.compile(r"(?i)(user|name|db|database|host)$")
_DEFAULTS: Final = frozenset(
    {"password", "secret", "postgres", "postgresql", "mariadb", "rabbitmq", "example", "default"}
)
"""Logs and calls are full of these words, and they protect nothing."""
_ISSUED: Final = re.compile(
    r"\b(?:[rs]k_(?:live|test)_|whsec_|sk-|gh[opsu]_|github_pat_"
    r"|glpat-|xox[abp]-|SG\.|AKIA|AIza|eyJ)[\w.-]{16,}"
)
"""The keys of well-known providers, and JSON Web Tokens."""
_SHORT_TOKEN: Final = re.compile(r"(?=.*\d)(?=.*[a-zA-Z])[a-zA-Z\d]{10,}")
_ASSIGNMENT: Final = re.compile(
    r"""(?x) (?: (?<![\w.-]) ([\w.-]+) (?: = | ":\s*(?=") ) | (?<!\S) (--[\w.-]+) \s+ (?!-) )
    (?= (?: "([^"]*)" | '([^']*)' | ([^\s&;]+) ) )"""
)
"""A secret within a command, a query, a connection string or JSON."""
_URL: Final = re.compile(r"://(?:([^\s:/@]*)(?::([^\s/]*))?@)?[^\s/]*(/[^\s?#]*)?")
MARKED: Final = (
    re.compile(rb"""(://[^\s:/@"]*:)([^\s/@"\\]+)(?=@)"""),
    re.compile(rb"(Bearer )((?=[a-z]*[A-Z\d._-])[\w.~+/=-]{8,})"),
    re.compile(rb"""(uthorization["']?[:=,] ?b?["']?(?:Basic|Token) )([\w.~+/=-]+)"""),
)
"""The second group of each is a secret, whether gong was given it or not."""
SECRET_HEADER: Final = (
    r"(?!.*(?:idempoten|request|routing|partition))"  # noqa: S105 - it is a pattern
    r"(?:.*-)?(?:auth(?:orization|entication)?|cookie"
    r"|\w*key|\w*token|\w*secret|passw\w+|credentials?|jwt)(?:-.*)?"
)
"""Matches the whole name of a header, in lower case, whose value is a credential."""
_ELLIPSIS: Final = "…".encode()
_SHORTENED_BYTES_MIN: Final = 200
"""gong shortens no text to less than this without an ellipsis."""
_FIELD: Final = re.compile(r"[a-z_ -]+")
_NUMBERED: Final = re.compile(rb"\*\*+\d+\*\*+")
_COLOURS: Final = re.compile(rb"(?:\x1b\[[0-9;]*m)+")
_CODES: Final = re.compile(rb"(?:\x1b\[[0-9;]*m|[\x00-\x08\x0b-\x1f\x7f]|\xc2[\x80-\x9f])+")
"""gong drops colours wherever it shows a text, and other control characters where it quotes a log."""


def _asterisks(secret: bytes) -> bytes:
    return b"*" * len(secret)


def _masked_across(
    codes: re.Pattern[bytes], data: bytes, patterns: Iterable[re.Pattern[bytes]], mask: Mask
) -> bytes:
    """Mask the secrets that would be whole without these codes. The codes stay where they are.

    The last group of each pattern is the secret.
    """
    plain, count = codes.subn(b"", data)
    if not count:
        return data
    spans = [found.span(each.groups) for each in patterns for found in each.finditer(plain)]
    if not spans:
        return data
    cuts, dropped = [], [0]  # where each code was in `plain`, and the bytes dropped before it
    for code in codes.finditer(data):
        cuts.append(code.start() - dropped[-1])
        dropped.append(dropped[-1] + len(code[0]))
    masked = bytearray(data)
    for start, end in reversed(spans):  # the mask of the longest secret is written last
        places = [at + dropped[bisect_right(cuts, at)] for at in range(start, end)]
        if places[-1] - places[0] < len(places):
            continue  # no code splits it
        # A numbered mask may be longer than a short secret.
        cover = mask(plain[start:end]).strip(b"*").center(len(places), b"*")
        for place, byte in zip(places, cover, strict=False):
            masked[place] = byte
    return bytes(masked)


class Secrets:
    """The secrets of one test. Some become known only when a server starts."""

    def __init__(self, values: Iterable[str] = ()) -> None:
        self.values: list[str] = []
        self.spellings: list[bytes] = []
        """The values as they are, and as URLs, JSON, literals, HTML and base64 encode them."""
        self._patterns: list[re.Pattern[bytes]] = []
        self.on_added: Callable[[list[str]], object] = lambda _: None
        """It is called with the values that are new."""
        self.add(values)

    def add(self, values: Iterable[str]) -> None:
        """Mask these values too from now on."""
        if not (new := [each for each in values if each not in self.values]):
            return
        self.values = _longest_first([*self.values, *new])
        spellings = _longest_first(each for value in self.values for each in _spellings(value))
        self.spellings = [each.encode(errors="surrogateescape") for each in spellings]
        self._patterns = [re.compile(re.escape(each)) for each in self.spellings if each]
        self.on_added(new)

    def masked(self, data: bytes, mask: Mask = _asterisks) -> bytes:
        """Replace each secret with its mask. By default, that has an asterisk for each byte."""
        if self._patterns:
            data = _masked_across(_CODES, data, self._patterns, mask)
        data = _masked_across(_COLOURS, data, MARKED, mask)
        for secret in self.spellings:
            if secret in data:
                data = data.replace(secret, mask(secret))
        for pattern in MARKED:
            data = pattern.sub(lambda found: found[1] + mask(found[2]), data)
        return data

    def masked_text(self, text: str, mask: Mask = _asterisks) -> str:
        """Like `masked`. It also masks the rest of a secret where the text has been shortened."""
        data = self.masked(text.encode(errors="surrogatepass"), mask)
        if self.spellings and (len(data) >= _SHORTENED_BYTES_MIN or _ELLIPSIS in data):
            data = _ELLIPSIS.join(
                b"\n".join(self._with_masked_ends(line, mask) for line in part.split(b"\n"))
                for part in data.split(_ELLIPSIS)
            )
        return data.decode(errors="surrogatepass")

    def _with_masked_ends(self, data: bytes, mask: Mask) -> bytes:
        for secret in self.spellings:
            start = data.find(secret[:_LENGTH_MIN], -len(secret))
            if start >= 0 and secret.startswith(data[start:]) and data[start:].isascii():
                data = data[:start] + mask(data[start:])
            end = data.rfind(secret[-_LENGTH_MIN:], 0, len(secret)) + _LENGTH_MIN
            if end >= _LENGTH_MIN and secret.endswith(data[:end]) and data[:end].isascii():
                data = mask(data[:end]) + data[end:]
        return data

    def masked_json(self, value: Any, own: Collection[str] = ()) -> Any:  # noqa: ANN401
        """Mask the strings in JSON that gong reads again. Numbers and the names of fields stay.

        `own` names the fields that hold gong's own words, such as "passed". They stay too, because
        a password may be any word.
        """
        if isinstance(value, list | tuple):
            return [self.masked_json(each, own) for each in value]
        if not isinstance(value, dict):
            return self.masked_text(value) if isinstance(value, str) else value
        fields = {}
        for name, each in value.items():
            shown = name if _FIELD.fullmatch(str(name)) else self.masked_data(name)
            fields[shown] = each if name in own else self.masked_json(each, own)
        return fields

    def masked_data(self, value: Any, mask: Mask = _asterisks) -> Any:  # noqa: ANN401
        """Mask all strings in a JSON value of the system under test, including the keys of objects."""
        if isinstance(value, list | tuple):
            return [self.masked_data(each, mask) for each in value]
        if isinstance(value, dict):
            return {self.masked_data(k, mask): self.masked_data(v, mask) for k, v in value.items()}
        return self.masked_text(value, mask) if isinstance(value, str) else value


class NumberedMasks:
    """Gives each secret a mask of its own, such as `***2***`, so that different values stay different."""

    def __init__(self) -> None:
        self.numbers: Final[dict[bytes, int]] = {}

    def __call__(self, secret: bytes) -> bytes:
        """Return the mask, which is as long as the secret if its number fits."""
        if _NUMBERED.fullmatch(secret):  # the password of a URL is found again in its mask
            return secret
        number = self.numbers.setdefault(secret, len(self.numbers) + 1)
        return (b"**%d**" % number).center(len(secret), b"*")


def secrets_among(variables: Iterable[Variable]) -> list[str]:
    """Return the values, and the parts of values, that may be secret, with the longest first."""
    variables = list(variables)
    # In development, a password is often the name of its user or of the project.
    names = {v for name, v in variables if _ACCOUNT_NAME.search(name) and v.isalpha()}
    found = (secret for name, value in variables for secret in _secrets_in(name, value.strip()))
    return _longest_first(
        each
        for each in found
        if len(each) >= _LENGTH_MIN and each.lower() not in _DEFAULTS and each not in names
    )


@contextmanager
def masking_errors(variables: Iterable[Variable]) -> Iterator[None]:
    """Mask the secrets among these variables in the message of an InputError of the block."""
    try:
        yield
    except InputError as error:
        message = Secrets(secrets_among(variables)).masked_text(str(error))
        if message == str(error):
            raise
        raise InputError(message) from None


def is_secret(name: str, value: str) -> bool:
    """Return whether the whole value of a variable may be secret."""
    if _CERTAIN_NAME.search(name):
        return not value.startswith("/run/secrets/")
    is_likely = _LIKELY_NAME.search(name) and not _HARMLESS_NAME.search(name)
    is_place = value.startswith(("/", "./", "{")) or "://" in value
    has_letters_and_digits = re.search(r"\d", value) and re.search("[A-Za-z]", value)
    is_random = has_letters_and_digits or len(value) >= _RANDOM_LENGTH_MIN
    return bool(is_likely and is_random and not is_place)


def may_hold_secret(name: str, value: str) -> bool:
    """Return whether any part of the value of a variable may be secret, however short it is."""
    return any(_secrets_in(name, value.strip()))


def _secrets_in(name: str, value: str) -> Iterator[str]:
    if is_secret(name, value):
        yield value
        lines = map(str.strip, value.splitlines())  # a program may log a key line by line
        yield from (line for line in lines if len(line) >= _RANDOM_LENGTH_MIN and " " not in line)
    yield from _ISSUED.findall(value)
    for key, flag, *quoted in _ASSIGNMENT.findall(value):
        if is_secret(key or flag, part := "".join(quoted)):
            yield from (part, unquote(part))
    for user, password, path in _URL.findall(value):
        yield from (password, unquote(password))
        # A webhook has its token in the path, and Sentry has it in the place of the user.
        if value.startswith("http"):
            yield from () if password else (user,)
            for part in (user, *path.split("/")):
                if len(part) >= _RANDOM_LENGTH_MIN or _SHORT_TOKEN.fullmatch(part):
                    yield part


def _spellings(secret: str) -> Iterator[str]:
    data = secret.encode(errors="surrogateescape")
    yield from (secret, quote(data), quote(data, safe=""), quote_plus(data))
    yield from (json.dumps(secret, ensure_ascii=is_ascii)[1:-1] for is_ascii in (True, False))
    # A literal escapes an apostrophe only if the whole text has both kinds of quote.
    for literal in repr(secret)[1:-1], repr(data)[2:-1]:
        yield from (literal, re.sub(r"\\?'", r"\\'", literal))
    yield html.escape(secret)
    yield b64encode(data).decode()
    # Within a longer text, such as `user:password`, the characters at both ends also depend on the
    # neighbouring bytes. Each character stands for six bits.
    for offset in range(3):
        first, end = (8 * offset + 5) // 6, 8 * (offset + len(data)) // 6
        yield b64encode(bytes(offset) + data).decode()[first:end]


def _longest_first(texts: Iterable[str]) -> list[str]:
    return sorted(dict.fromkeys(texts), key=len, reverse=True)
