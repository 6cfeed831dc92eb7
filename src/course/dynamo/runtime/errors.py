"""The two ways in which a command ends badly. The argument of each exception is the text to show."""


class Failure(Exception):
    """The command was understood, but did not succeed."""
    status = 1


class UsageError(Failure):
    status = 2
