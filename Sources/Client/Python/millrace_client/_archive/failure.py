"""How the program ends when it cannot do its work."""

from enum import IntEnum


class Exit(IntEnum):
    """The codes mean what they mean for `millrace`."""

    DONE = 0
    DIFFERENCE = 1
    USAGE = 64
    BUG = 70
    TRY_AGAIN = 75
    CONFIGURATION = 78


class Failure(Exception):
    def __init__(self, code: Exit, message: str) -> None:
        super().__init__(message)
        self.code = code
