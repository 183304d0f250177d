"""Say which client has sent each request. In Jepsen's histories, a client stands for its node."""

from collections.abc import Hashable, Mapping, Sequence
from itertools import compress

type Sources = Sequence[Hashable] | Mapping[int, Hashable]
"""The node of each operation, or else its client, by its position in the history."""


def clients_of(
    processes: Sequence[Hashable], is_unknown: bytes, concurrency: object
) -> list[Hashable]:
    """Return the client of each operation. The operations are in the order of their calls.

    After an unknown outcome, a client continues as the process whose number is greater by the number
    of clients. Jepsen does not record that number, so it is the smallest that fits all processes.
    """
    numbers = {each for each in processes if isinstance(each, int)}
    if not (isinstance(concurrency, int) and concurrency > 0):
        crashed = {*compress(processes, is_unknown)}
        early = numbers.intersection(processes[: is_unknown.find(1) + 1])
        fitting = (
            count
            for count in range(
                max(early, default=0) + 1, min(max(numbers, default=0), len(numbers)) + 1
            )
            if all(number < count or number - count in crashed for number in numbers)
        )
        concurrency = next(fitting, 0) if crashed else 0
    client = {number: number % concurrency for number in numbers} if concurrency else {}
    return [client.get(each, each) if isinstance(each, int) else each for each in processes]
