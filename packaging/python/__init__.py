"""Points the pytest plugin at this wheel's binary, which is not on PATH in an inactive venv."""

import os
from importlib.metadata import files


def binary() -> str:
    """Return the path of the installed sluice binary."""
    for file in files("sluice-kafka") or []:
        if file.name in ("sluice", "sluice.exe"):
            return str(file.locate())
    return "sluice"


os.environ.setdefault("SLUICE", binary())
