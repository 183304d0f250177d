"""One function for each broken client, which imports and returns its class.

These classes derive from those of the simulator, which itself imports the catalogue of mutants.
"""

lazy from gong.harness.store.mutants.clients import (
    AnyAnswer,
    CachedReads,
    NewNumberEachTime,
    ReadAnywhere,
    SilenceIsFailure,
    StampWhenAnswered,
    WallClockStamps,
)
lazy from gong.harness.store.mutants.mdl_clients import (
    GoOnAfterFailure,
    NumberFromOneAgain,
    ReturnAsTheyArrive,
)

# ruff: noqa: D103


def silence_is_failure() -> type:
    return SilenceIsFailure


def new_number_each_time() -> type:
    return NewNumberEachTime


def any_answer() -> type:
    return AnyAnswer


def read_anywhere() -> type:
    return ReadAnywhere


def wall_clock_stamps() -> type:
    return WallClockStamps


def stamp_when_answered() -> type:
    return StampWhenAnswered


def cached_reads() -> type:
    return CachedReads


def return_as_they_arrive() -> type:
    return ReturnAsTheyArrive


def number_from_one_again() -> type:
    return NumberFromOneAgain


def go_on_after_failure() -> type:
    return GoOnAfterFailure
