"""Keep the packages and environment settings that the node process has sent to this worker."""

from collections import Counter

from molecule.config import Limits
from molecule.definition.resources.process_settings import ProcessSettings
from molecule.model.errors import NotFound
from molecule.support.sized_cache import SizedCache


class ReceivedPackages:
    """The newest packages, those of running triggers, and the settings of every environment."""

    def __init__(self, limits: Limits) -> None:
        # The node assumes half of this size, so that orders in transit still find their packages.
        self._packages: SizedCache[str, bytes] = SizedCache(2 * limits.packages_cached_bytes_max)
        self._retained: dict[str, bytes] = {}
        self._retainers: Counter[str] = Counter()
        self._encoded: dict[str, bytes] = {}
        self._decoded: dict[str, ProcessSettings] = {}

    def put_package(self, version: str, content: bytes) -> None:
        """Store the package of a version."""
        self._packages.put(version, content, len(content))

    def put_settings(self, environment: str, content: bytes) -> None:
        """Replace an environment's settings."""
        self._encoded[environment] = content
        self._decoded.pop(environment, None)

    def retain(self, version: str) -> None:
        """Protect a package from eviction until `release` is called."""
        self._retainers[version] += 1
        if (content := self._packages.get(version)) is not None:
            self._retained[version] = content

    def release(self, version: str) -> None:
        """Undo one call of `retain`."""
        self._retainers[version] -= 1
        if not self._retainers[version]:
            del self._retainers[version]
            self._retained.pop(version, None)

    def package(self, version: str) -> bytes:
        """Return the package of a version. Raises `NotFound`."""
        content = self._packages.get(version) or self._retained.get(version)
        if content is None:
            raise NotFound(f"this worker has not received {version}")
        return content

    def encoded_settings(self, environment: str) -> bytes:
        """Return an environment's settings as they are stored. Raises `NotFound`."""
        if environment not in self._encoded:
            raise NotFound(f"this worker has not received environment:{environment}")
        return self._encoded[environment]

    def settings(self, environment: str) -> ProcessSettings:
        """Return the same object until the settings are replaced. Raises `NotFound`."""
        if environment not in self._decoded:
            self._decoded[environment] = ProcessSettings(self.encoded_settings(environment))
        return self._decoded[environment]
