"""Check a set whose adds or removes return null or the element, instead of true or false.

If an element is added only once, the add changed the set. If it is added again, for example by a
client that retries after a timeout, the add may have found it present. The history is first checked
as if every such result meant a change, which is fast, and any order found is a witness. If there is
none, the history is checked again with these results left open.
"""

from collections.abc import Callable

lazy from gong.checker.budget import Meter
lazy from gong.checker.model import Model
lazy from gong.checker.models.counter import Counter
lazy from gong.checker.models.set import AlwaysChangingSet, Set, SilentSet
lazy from gong.checker.verdict import NotLinearizable, Verdict
lazy from gong.history import History
lazy from gong.history.columns import FALSE, NUMBER, TEXT, TRUE, Columns


def choose(
    history: History, model: Model, meter: Meter, check: Callable[..., Verdict]
) -> Model | Verdict:
    """Return `model` if the results of adds and removes are clear, and otherwise the verdict."""
    columns = history.columns
    if columns is not None and _leave_nothing_open(columns, model):
        return model
    open_ = model.reading(history.operations)
    if open_ is model:
        return model
    verdict = check(AlwaysChangingSet(open_.initial), meter.rest())
    if not isinstance(verdict, NotLinearizable):
        return verdict
    return check(open_, meter.rest())


def _leave_nothing_open(columns: Columns, model: Model) -> bool:
    """Recognize most histories with clear results from their columns, without creating objects."""
    native = columns.native
    is_told = columns.answers(model.answers) <= {TRUE, FALSE}
    if is_told and not columns.find([FALSE], native.value, native.names):
        return True
    if "remove" in native.names or model.initial or b"{" in columns.text_bytes:
        return False
    added = list(columns.of({"add"}, native.value))
    return len(set(added)) == len(added) and all(word & 3 in (NUMBER, TEXT) for word in added)


def left_open(model: Model) -> Model:
    """The model for a stream, whose later operations are not known yet; compare `Model.reading`."""
    if isinstance(model, Counter):
        return model.with_rounding()
    return SilentSet(model.initial) if type(model) is Set else model
