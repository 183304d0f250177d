"""A caller in another process gets the exception that the method has raised."""

import json
import sqlite3
from dataclasses import dataclass
from subprocess import CalledProcessError

import attrs
import pydantic
import pytest

from gong.node.replicated.calls import Calls


class Order(pydantic.BaseModel):
    count: int

    @pydantic.field_validator("count")
    @classmethod
    def is_positive(cls, count):
        if count < 1:
            raise ValueError("too few")
        return count


@dataclass(frozen=True)
class SoldOutError(Exception):
    seat: str


@attrs.define
class LateError(Exception):
    days: int


class Shop:
    def sell(self):
        pass


def caught(function):
    try:
        function()
    except Exception as error:
        return error
    raise AssertionError("it has not raised")


def received(error):
    with pytest.raises(BaseException) as raised:  # noqa: PT011 - the tests check it
        Calls(Shop).result(Calls(Shop).raised(error, "Shop.sell"))
    return raised.value


@pytest.mark.parametrize(
    ("error", "attribute"),
    [
        (caught(lambda: Order(count="many")), "title"),
        (caught(lambda: Order(count=0)), "title"),
        (caught(lambda: json.loads("{")), "pos"),
        (caught("\ud83d".encode), "object"),
        (SoldOutError("1A"), "seat"),
        (LateError(3), "days"),
        (ImportError("no", name="x"), "name"),
        (CalledProcessError(1, "ls"), "cmd"),
        (sqlite3.IntegrityError("twice"), "args"),
        (GeneratorExit("no"), "args"),
    ],
)
def test_an_exception_keeps_its_type_its_message_and_its_attributes(error, attribute):
    copy = received(error)
    assert type(copy) is type(error)
    assert str(copy) == str(error)
    assert getattr(copy, attribute) == getattr(error, attribute)


def test_a_class_is_found_under_another_module_name_or_else_its_builtin_base_stands_in():
    assert type(received(type("LateError", (Exception,), {"__module__": "app"})())) is LateError
    copy = received(type("Gone", (KeyError,), {"__module__": "app"})("key"))
    assert repr(copy) == "KeyError('key')"
    assert "app.Gone" in copy.__notes__[-1]
