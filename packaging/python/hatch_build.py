"""Gives the wheel its version and its binary.

packaging/dist sets SLUICE_DIST_VERSION, and SLUICE_DIST_BINARY to a directory OS-ARCH that it has built.
"""

import os
import platform
import shutil
import subprocess
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface
from hatchling.metadata.plugin.interface import MetadataHookInterface

REPOSITORY = Path(__file__).resolve().parent.parent.parent
NOTICES = "THIRD-PARTY-NOTICES.txt"
GO_ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}
TAGS = {
    "linux-amd64": "manylinux2014_x86_64.musllinux_1_1_x86_64",
    "linux-arm64": "manylinux2014_aarch64.musllinux_1_1_aarch64",
    "darwin-amd64": "macosx_13_0_x86_64",
    "darwin-arm64": "macosx_13_0_arm64",
    "windows-amd64": "win_amd64",
    "windows-arm64": "win_arm64",
}


def stage(*args: str) -> str:
    """Run packaging/stage, and return its output."""
    if not (REPOSITORY / "packaging/stage").is_dir():  # An older pip builds in a copy of this directory.
        raise SystemExit("sluice-kafka builds only as a wheel inside its repository: use pip 21.3 or newer, or uv")
    if not shutil.which("go"):
        raise SystemExit("building sluice-kafka needs Go 1.21 or newer on the PATH")
    return subprocess.check_output(["go", "run", "./packaging/stage", *args], cwd=REPOSITORY, text=True)


def host() -> str:
    """Return this interpreter's OS-ARCH, which under Rosetta is not Go's."""
    machine = platform.machine().lower()
    name = f"{platform.system().lower()}-{GO_ARCHITECTURES.get(machine, machine)}"
    if name not in TAGS:
        raise SystemExit(f"sluice-kafka does not support {name}, only {', '.join(TAGS)}")
    return name


class Version(MetadataHookInterface):  # type: ignore[misc]
    def update(self, metadata: dict[str, Any]) -> None:
        metadata["version"] = os.environ.get("SLUICE_DIST_VERSION") or stage("versions").split()[-1]


class Binary(BuildHookInterface):  # type: ignore[misc]
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        self.work = TemporaryDirectory()
        if "SLUICE_DIST_BINARY" in os.environ:
            directory = Path(os.environ["SLUICE_DIST_BINARY"])
        else:
            directory = Path(self.work.name, host())
            stage("build", str(directory), directory.name)
        (binary,) = directory.glob("sluice*")
        dist_info = f"sluice_kafka-{self.metadata.version}.dist-info"
        build_data["tag"] = f"py3-none-{TAGS[directory.name]}"
        build_data["pure_python"] = False
        build_data["shared_scripts"][str(binary)] = binary.name
        build_data["force_include"][str(directory / NOTICES)] = f"{dist_info}/{NOTICES}"

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        self.work.cleanup()
