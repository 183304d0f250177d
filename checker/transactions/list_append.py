"""The model `txn-list-append`: transactions that append to lists and read them whole."""

from typing import Final

from gong.checker.models.built_in import BUILT_IN, has_record
from gong.checker.transactions.model import TransactionModel
from gong.checker.transactions.parsing import LIST_APPEND


@has_record(BUILT_IN["txn-list-append"])
class ListAppend(TransactionModel):
    """Micro-operations are `["append", key, value]` and `["r", key, list]`."""

    name = LIST_APPEND


MODEL: Final[ListAppend] = ListAppend()
