"""Equal EDN values are read as equal, and a nemesis may have any `:f`."""

import io
from itertools import permutations

import pytest

import gong
from gong.checker.values import token
from gong.history.columns import OperationsView
from gong.history.files import columnar
from gong.history.formats import edn


def value(text: str) -> object:
    return token(edn.read_one(text, doubles=True))


@pytest.mark.parametrize(
    ("one", "other"),
    [
        ("#{{:a 1 :b 2} {:a 2 :b 1}}", "#{{:b 2 :a 1} {:b 1 :a 2}}"),
        ("#{[{:a 1 :b 2}] [{:a 2 :b 1}]}", "#{[{:b 2 :a 1}] [{:b 1 :a 2}]}"),
        ("{#{1 2} 3}", "{#{2 1} 3}"),
        ("{{:a 1, :b #{:x :y}} 3}", "{{:b #{:y :x} :a 1} 3}"),
        ("{[1 {#{1 2} nil}] 3}", "{(1, {#{2 1} nil}) 3}"),
    ],
)
def test_the_order_of_printing_does_not_matter(one: str, other: str) -> None:
    assert value(one) == value(other)


def test_a_set_of_mixed_types_has_one_order() -> None:
    for items in (["1", "1.0", "true"], ["nil", ":a", "[1]", "2"]):
        assert len({value(f"#{{{' '.join(order)}}}") for order in permutations(items)}) == 1


def test_different_keys_stay_different() -> None:
    assert len(edn.read_one('{#{1} 0 [1] 0 [[1]] 0 [#{1}] 0 ["[1]"] 0 [1 2] 0 [2 1] 0}')) == 7


@pytest.mark.parametrize(
    "text",
    [
        ':nemesis\t:info\t[:db :kill]\t{"n1" :killed}\n0\t:invoke\t:read\tnil\n',
        ':nemesis  :info  [:db :kill]  {"n1" :killed}\n0  :invoke  :read  nil\n',
        'INFO  jepsen.util - :nemesis\t:info\t[:db :kill]\t{"n1" :killed}\n',
        '{:process :nemesis :type :info :f [:db :kill] :value {"n1" :killed}}\n',
    ],
)
def test_a_nemesis_whose_f_is_a_vector(text: str) -> None:
    history = gong.load(io.BytesIO(text.encode()))
    if history.format == "jepsen-edn":
        assert isinstance(history.operations, OperationsView) == columnar.IS_NATIVE
    (note,) = history.annotations
    assert (note.f, note.value) == ("db kill", {"n1": ":killed"})
