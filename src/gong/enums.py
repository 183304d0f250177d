"""The metaclass of the public enumerations."""

from enum import EnumType


class PublicEnum(EnumType):
    """Lets `inspect.signature` show the parameters that a call really takes, such as `value=`.

    Python shows only `*values`, which the comparison with a release's names takes for a break.
    """

    __signature__ = None
