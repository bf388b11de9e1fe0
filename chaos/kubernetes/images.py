"""Build the images of a run: the checkout's, one with an extension, and the last release's."""

import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Protocol

from chaos.runner import last_release
from tests.upgrade import releases

ROOT: Final = Path(__file__).parents[2]
EXTENSION: Final = "help-desk"
_GUIDE: Final = ROOT / "docs" / "operations" / "kubernetes.md"
_LAB: Final = str(Path(__file__).with_name("lab") / "lab")


@dataclass(frozen=True, slots=True)
class Images:
    """The repository and the tags of the images."""

    repository: str
    current: str

    @property
    def extended(self) -> str:
        """The tag of the current image with an extension."""
        return f"{self.current}-{EXTENSION}"

    @property
    def last_release(self) -> str:
        """The tag of the last release's image."""
        return last_release.NAME


class Builder(Protocol):
    """Builds images, and makes them available to the cluster."""

    def publish(self, image: str, folder: Path, *, may_reuse: bool) -> None:
        """Build the Dockerfile in a folder. With `may_reuse`, an existing image may be kept."""


class DockerBuilder:
    """Builds with Docker, and pushes to the image's registry."""

    def publish(self, image: str, folder: Path, *, may_reuse: bool) -> None:  # noqa: ARG002
        """Build and push an image. Docker's own cache decides what is reused."""
        subprocess.run(["docker", "build", "--tag", image, str(folder)], check=True)
        subprocess.run(["docker", "push", image], check=True)


class LabBuilder:
    """Builds with buildah and without a network, and copies the image to the lab's node."""

    def publish(self, image: str, folder: Path, *, may_reuse: bool) -> None:
        """Build and load an image."""
        if not may_reuse or lab("has", image, check=False):
            lab("build", image, str(folder))
        lab("load", image)


def lab(*words: str, check: bool = True) -> int:
    """Run a command of the lab, and return its exit code."""
    return subprocess.run([_LAB, *words], check=check).returncode


def last_release_source() -> Path:
    """Return the folder with the source of the last release."""
    return releases.shared_source(last_release.NAME)


def build_all(builder: Builder, images: Images, scratch: Path, *, may_reuse: bool) -> None:
    """Build and publish all images. `may_reuse` concerns those of the checkout."""
    current = f"{images.repository}:{images.current}"
    builder.publish(current, ROOT, may_reuse=may_reuse)
    package = scratch / f"molecule-{EXTENSION}"
    new_package = ("connector", "new", EXTENSION, f"--folder={package}")
    subprocess.run([sys.executable, "-m", "molecule", *new_package], check=True)
    (scratch / "Dockerfile").write_text(extension_dockerfile(current), encoding="utf-8")
    builder.publish(f"{images.repository}:{images.extended}", scratch, may_reuse=may_reuse)
    last = f"{images.repository}:{images.last_release}"
    builder.publish(last, last_release_source(), may_reuse=True)


def extension_dockerfile(base: str) -> str:
    """Return the guide's Dockerfile for adding an extension, so that a run tests the guide."""
    (steps,) = re.findall(
        r"```dockerfile\nFROM \S+\n(.*?)```", _GUIDE.read_text("utf-8"), re.DOTALL
    )
    return f"FROM {base}\n{steps}"
