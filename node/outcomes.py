"""The errors of an operation without a result, for clients and for replicated objects."""


class ClientError(Exception):
    """The client received no confirmation that an operation was executed."""


class Rejected(ClientError):
    """The operation was not executed and never will be. A history may record it as FAILED."""


class Indeterminate(ClientError):
    """The operation may have been executed, may be executed later, or may never be executed.

    A history must record it as UNKNOWN, not as FAILED.
    """
