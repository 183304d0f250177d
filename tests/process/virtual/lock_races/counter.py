"""The same as counter.c, with threading.Lock."""

import os
import sys
import threading  # noqa: TID251 - the program is a test of races between threads
import time

INNER, OUTER = threading.Lock(), threading.Lock()
COUNTER = [0]


def load_counter():
    with INNER:
        return COUNTER[0]


def store_counter(value):
    with INNER:
        is_lost, COUNTER[0] = COUNTER[0] != value - 1, value
    return is_lost


def increment(outer):
    is_lost = False
    while not is_lost:
        time.sleep(0.003)
        with outer:
            is_lost = store_counter(load_counter() + 1)
    os.write(2, b"an update was lost\n")
    os._exit(1)


if __name__ == "__main__":
    other = threading.Lock() if sys.argv[1] == "racy" else OUTER
    threading.Thread(target=increment, args=[other]).start()
    increment(OUTER)
