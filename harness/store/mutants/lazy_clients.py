"""One function for each broken client, which imports and returns its class.

These classes derive from those of the simulator, which itself imports the catalogue of mutants.
"""

# ruff: noqa: D103, PLC0415


def silence_is_failure() -> type:
    from gong.harness.store.mutants.clients import SilenceIsFailure

    return SilenceIsFailure


def new_number_each_time() -> type:
    from gong.harness.store.mutants.clients import NewNumberEachTime

    return NewNumberEachTime


def any_answer() -> type:
    from gong.harness.store.mutants.clients import AnyAnswer

    return AnyAnswer


def read_anywhere() -> type:
    from gong.harness.store.mutants.clients import ReadAnywhere

    return ReadAnywhere


def wall_clock_stamps() -> type:
    from gong.harness.store.mutants.clients import WallClockStamps

    return WallClockStamps


def stamp_when_answered() -> type:
    from gong.harness.store.mutants.clients import StampWhenAnswered

    return StampWhenAnswered


def cached_reads() -> type:
    from gong.harness.store.mutants.clients import CachedReads

    return CachedReads


def return_as_they_arrive() -> type:
    from gong.harness.store.mutants.mdl_clients import ReturnAsTheyArrive

    return ReturnAsTheyArrive


def number_from_one_again() -> type:
    from gong.harness.store.mutants.mdl_clients import NumberFromOneAgain

    return NumberFromOneAgain


def go_on_after_failure() -> type:
    from gong.harness.store.mutants.mdl_clients import GoOnAfterFailure

    return GoOnAfterFailure
