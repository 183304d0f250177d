"""The wire protocol of replicas and clients: its messages and their encoding.

Start with `messages`. `preface`, `framing` and `codec` turn them into bytes.
"""

from typing import TYPE_CHECKING

from gong.packages import submodules_of

if not TYPE_CHECKING:
    __getattr__ = submodules_of(__name__)
