"""Keep the import path that release 0.2.0 documented. New code imports from `molecule.sdk`."""

from molecule.connectors.support.target_errors import (
    broken,
    missing_library,
    no_answer,
    not_open,
    reason,
    refused,
)

__all__ = ["broken", "missing_library", "no_answer", "not_open", "reason", "refused"]
