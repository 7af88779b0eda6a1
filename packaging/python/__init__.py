"""Points the pytest plugin at this wheel's binary, which is not on PATH in an inactive venv."""

import os
from importlib import import_module
from importlib.metadata import files
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from sluice_kafka.sluice_broker import Broker as Broker
    from sluice_kafka.sluice_broker import ControlError as ControlError
    from sluice_kafka.sluice_broker import Controls as Controls
    from sluice_kafka.sluice_broker import StoredRecord as StoredRecord


def __getattr__(name: str) -> object:
    """Import the fixture's classes on first use, because binary() needs none of their imports."""
    if name in ("Broker", "ControlError", "Controls", "StoredRecord"):
        return getattr(import_module("sluice_kafka.sluice_broker"), name)
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")


def binary() -> str:
    """Return the path of the installed sluice binary, or else its name for a search of the PATH."""
    names = ("sluice", "sluice.exe")
    # `pip install --target` moves the binary beside the package, but records its former place, which
    # Python then leaves out of the files.
    moved = [Path(__file__).parent.parent / folder / name for folder in ("bin", "Scripts") for name in names]
    recorded = [Path(str(file.locate())) for file in files("sluice-kafka") or [] if file.name in names]
    for path in moved + recorded:
        if path.is_file():
            return str(path)
    return "sluice"


os.environ.setdefault("SLUICE", binary())
