"""An object whose results depend on the decimal context. As a program, it leaves a log with one call."""

import decimal
import sys

import trio

import gong

SEEN = []


class Account:
    def __init__(self):
        decimal.getcontext().prec = 3
        self.charges = []

    def charge(self):
        SEEN.append(1)  # so that the directory also has a digest of the variables
        cents = decimal.Decimal("0.125").quantize(decimal.Decimal("0.01"))
        self.charges.append((str(cents), str(decimal.Decimal(1) / 3)))
        return self.charges


def charge(address, loop):
    SEEN.clear()
    decimal.setcontext(decimal.Context(prec=3, rounding=decimal.ROUND_HALF_UP))
    opening = gong.open_replicated(Account, {1: address}, me=1, directory=loop, timeout_s=60)

    async def under_trio():
        async with opening as replica:
            return await replica.object.charge()

    if loop == "trio":
        return trio.run(under_trio)
    with opening as replica:
        return replica.object.charge()


if __name__ == "__main__":
    charge(*sys.argv[1:])
