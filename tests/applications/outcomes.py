"""The two ways in which a program does not pass."""


class Failed(Exception):
    """A command failed or a result is wrong. The first line says what; further lines hold the evidence."""


class Missing(Exception):
    """A tool or a registry is not there, so nothing was tested. The text completes "needs …"."""


def expect(what: str, actual: object, expected: object) -> None:
    if actual != expected:
        raise Failed(f"{what}: got {actual!r}, expected {expected!r}")
