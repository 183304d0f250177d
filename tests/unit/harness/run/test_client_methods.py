"""gong knows a client's methods before the start only if the source leaves no doubt."""

from functools import cached_property

import pytest

import gong
from gong.harness.adapters import text_clients
from gong.harness.run.phases.client_methods import returned_classes


def install(client):
    client.add = print


class Plain:
    def __init__(self, node):
        self.node = node

    def get(self, key):
        return install(self)  # this is too late to count as a method


class Assigns(Plain):
    def __init__(self, node):
        super().__init__(node)
        self._connect()

    def _connect(self):
        self.add = print


class Leaks(Plain):
    def __init__(self, node):
        install(self)


class UsesItsDictionary(Plain):
    def __init__(self, node):
        self.__dict__["add"] = print


class Lists(Plain):
    def __dir__(self):
        return ["add"]


class IsAnother(Plain):
    def __new__(cls, node):
        return set()


class Caches(Plain):
    def __init__(self, node):
        self.node = self.connection

    @cached_property
    def connection(self):
        self.add = print


def adapter_of(kind):
    class Adapter(gong.System):
        def client(self, node):
            return kind(node)

    return Adapter()


@pytest.mark.parametrize("kind", [Plain, text_clients.LineClient, text_clients.HttpClient])
def test_an_ordinary_class_lacks_what_it_does_not_mention(kind):
    possible = returned_classes(adapter_of(kind)).possible_methods()
    assert {*dir(kind)} <= possible
    assert "add" not in possible


@pytest.mark.parametrize("kind", [Assigns, Leaks, UsesItsDictionary, Lists, IsAnother, Caches])
def test_no_method_of_a_real_instance_is_ruled_out(kind):
    assert "add" in dir(kind(None))
    possible = returned_classes(adapter_of(kind)).possible_methods()
    assert possible is None or "add" in possible


def test_a_client_that_a_function_or_a_local_variable_gives_is_unknown():
    class Shadowing(gong.System):
        def client(self, node):
            Plain = Assigns  # noqa: N806
            return Plain(node)

    assert returned_classes(adapter_of(lambda node: Plain(node))) is None  # noqa: PLW0108
    assert returned_classes(Shadowing()) is None
