# Type stubs for the compiled module, with one section for each folder of checker/native.

# native/search/bindings.cpp, called by checker/linearizability/search/lowering.py
from typing import Any

from gong.checker.limits import Watch
from gong.checker.linearizability.columnar.operations import NativeHistory
from gong.checker.linearizability.search.lowering import MayBecome, Step
from gong.checker.sequential.native import LoweredChains, StepCallback

def search(
    live_count: int,
    classes: list[int],
    arrivals: list[int],
    kinds: list[int],
    only_in: list[int],
    targets: list[int],
    grows: list[int],
    end: int,
    look_ahead: bool,
    /,
) -> GeneralSearch: ...

class GeneralSearch:
    @property
    def reached(self) -> int: ...
    def advance(
        self, watch: Watch, work_ns: int, step: Step, may_become: MayBecome | None, /
    ) -> tuple[bool, int]: ...
    def result(self) -> tuple[str, list[int], int, list[int], list[int], bool, int]: ...

# native/zones/bindings.cpp, called by checker/linearizability/columnar/

# The result of the native zones. `operations` contradict each other; -1 marks an unused role.
class RegistersFinding:
    @property
    def answer(self) -> str: ...
    @property
    def rule(self) -> str: ...
    @property
    def operations(self) -> list[int]: ...
    @property
    def has_origins(self) -> bool: ...
    @property
    def order(self) -> memoryview[int]: ...
    @property
    def objects(self) -> int: ...

def judge_registers(view: NativeHistory, seconds: float, /) -> RegistersFinding: ...

# native/common/bindings.cpp, called only by tests
def replay(view: NativeHistory, order: list[int], /) -> str: ...

# native/sequential/bindings.cpp, called by checker/sequential/native.py
def search_orders(
    lowered: LoweredChains,
    looks_ahead: bool,
    step: StepCallback,
    watch: Watch,
    /,
) -> tuple[
    str,
    list[int],
    list[int],
    list[int],
    list[tuple[int, int, int, int]],
    int,
    bool,
    int,
]: ...

# native/exact/bindings.cpp, called by checker/linearizability/specialized/collections/exact_search.py
def search_collection(
    kind: str,
    roles: list[int],
    items: list[int],
    calls: list[int],
    returns: list[int],
    priorities: list[int],
    most: int,
    is_part: bool,
    watch: Watch,
    /,
) -> tuple[str, list[int], int, int]: ...

# native/exact/bindings.cpp, called by checker/linearizability/specialized/lists/equal_pieces.py
def search_text(
    roles: list[int],
    items: list[int],
    calls: list[int],
    returns: list[int],
    parents: list[int],
    pieces: list[int],
    piece_count: int,
    initial: int,
    most: int,
    is_part: bool,
    watch: Watch,
    /,
) -> tuple[str, list[int], int, int]: ...

# native/exact/bindings.cpp, called by checker/linearizability/specialized/counters/rising_sums.py
def search_sum(
    roles: list[int],
    items: list[int],
    calls: list[int],
    returns: list[int],
    amounts: list[int],
    sums: list[int],
    initial: int,
    most: int,
    watch: Watch,
    /,
) -> tuple[str, list[int], int, int]: ...

# native/exact/bindings.cpp, called by checker/linearizability/specialized/counters/rising_sums.py
def repair_sum(
    roles: list[int],
    items: list[int],
    calls: list[int],
    returns: list[int],
    amounts: list[int],
    sums: list[int],
    initial: int,
    patience: int,
    watch: Watch,
    /,
) -> tuple[str, list[int], int, int]: ...

# native/search/bindings.cpp, called by checker/linearizability/search/guided.py
class GuidedSearch:
    def __init__(
        self,
        live_count: int,
        classes: list[int],
        arrivals: list[int],
        changes: list[int],
        is_anchor: list[int],
        wanted: list[int],
        times: list[float],
        initial: int,
        patience: int,
        /,
    ) -> None: ...
    @property
    def reached(self) -> int: ...
    def advance(self, watch: Watch, work_ns: int, step: Step, /) -> tuple[bool, int]: ...
    def order(self) -> list[int]: ...

# native/exact/bindings.cpp, called by checker/linearizability/specialized/set/few_elements.py
def search_set(
    roles: list[int],
    items: list[int],
    calls: list[int],
    returns: list[int],
    contents: list[int],
    initial: int,
    elements: int,
    watch: Watch,
    /,
) -> tuple[str, list[int], int, int]: ...

# native/sweeps/bindings.cpp, called by checker/linearizability/columnar/sweeps.py
class Swept:
    @property
    def order(self) -> bytes: ...
    @property
    def engines(self) -> dict[str, int]: ...
    @property
    def left(self) -> list[int]: ...
    @property
    def stuck(self) -> list[int]: ...
    @property
    def culprit(self) -> int | None: ...
    @property
    def suspects(self) -> list[int]: ...
    @property
    def items(self) -> list[int]: ...
    @property
    def objects(self) -> int: ...

def sweep(view: NativeHistory, narrow_above: int, watch: Watch, /) -> Swept | None: ...

# native/transactions/bindings.cpp, called by checker/transactions/native.py
# Lists of edges with the fields of `Edge`, in which keys are JSON.
type _EdgeLists = list[list[tuple[int, int, int, bytes, int, int]]]

class TransactionAnalysis:
    def __init__(
        self,
        columns: object,
        calls: memoryview[int],
        returns: memoryview[int],
        has_real_time: bool,
        has_lists: bool,
        watch: Watch,
        /,
    ) -> None: ...
    # None if the history was read. Otherwise the transactions that could not be, if any are to blame.
    @property
    def declined(self) -> list[int] | None: ...
    # The numbers of committed transactions and of keys.
    def counts(self) -> tuple[int, int]: ...
    # Whether there are deletes or predicate reads. If so, only `counts` and `serial_schedule` apply.
    def has_absences(self) -> bool: ...
    # A replayed order of the transactions as 32-bit integers, or None if the search found none.
    def serial_schedule(self, ordering: int, steps_max: int, watch: Watch, /) -> bytes | None: ...
    # Each anomaly's name, total and examples, which have the fields of `ReadAnomaly`.
    def anomalies(
        self,
    ) -> list[tuple[str, int, list[tuple[list[tuple[int, int]], int, list[int]]]]]: ...
    # Each class up to `mildest`, with its ordering, total and examples.
    def cycles(
        self, is_dirty: bool, mildest: int, watch: Watch, /
    ) -> list[tuple[int, int, int, _EdgeLists]]: ...
    # A key that gives no order at read uncommitted, or null. `cycles` must have run with `is_dirty`.
    def contradictory(self) -> bytes: ...
    # The numbers of writes whose order is open, and of their keys.
    def unordered(self) -> tuple[int, int]: ...
    # A replayed schedule as 32-bit integers, or the cycles and lemmas of a proof, or neither.
    def attempt(
        self, reads: int, visible: int | None, ordering: int, steps_max: int, watch: Watch, /
    ) -> tuple[bytes | None, _EdgeLists, _EdgeLists]: ...

# native/versioned/bindings.cpp, called by checker/linearizability/versioned/native.py

# The replayed order of the objects that have one, their number, and the operations of the others.
class OrderedByVersions:
    @property
    def order(self) -> memoryview[int]: ...
    @property
    def ordered(self) -> int: ...
    @property
    def left(self) -> list[int]: ...

def order_by_versions(
    view: NativeHistory, first: int, shares_versions: bool, watch: Watch, /
) -> OrderedByVersions | None: ...

# The replay on its own, for tests. Each entry is an operation and the version that it made.
def replay_versions(
    view: NativeHistory, first: int, shares_versions: bool, order: list[tuple[int, int]], /
) -> bool: ...

# native/mvcc/bindings.cpp, called by checker/mvcc/native.py

# The fields of `Coverage` if a log of writes explains the history, and otherwise None. `partial` has the
# JSON of what each watch that broke had delivered.
def prove_by_log(
    view: NativeHistory, partial: dict[int, str], in_real_time: bool, watch: Watch, /
) -> dict[str, Any] | None: ...
