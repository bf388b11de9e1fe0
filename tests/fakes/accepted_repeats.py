"""Let the harnesses deploy the writes that only an author can confirm, so that tests observe them.

A deployment refuses such a write until its file accepts the refusal's code. The harnesses add that
line to the files that a refusal names, as a user would, and leave all other files as they are.
"""

import re
from collections.abc import Mapping
from typing import Final

from molecule.component.registry import Registry
from molecule.definition import package
from molecule.definition.resources.build_results import BuildResult

_CODES: Final = (
    "missing_once_per|shared_once_per|blocking_record|forgotten_keys|missing_source_version|"
    "overtaken_write|overwritten_variable|reversed_request|shared_effect_key|shared_prefix|"
    "stale_record|dropped_change"
)
_REFUSED: Final = re.compile(rf"(processes/\S+?\.yaml):\d+:\d+ (?:(?!\\n).)*?\[({_CODES})\]")
_JSON_LIST: Final = '{"accept_warnings": ['
_TOP_LEVEL_LIST: Final = re.compile(r"^accept_warnings: \[", re.MULTILINE)


def after(refusal: str, files: Mapping[str, str]) -> dict[str, str] | None:
    """Return the files with the line that an error message asks for, if it does."""
    refused = {path: code for path, code in _REFUSED.findall(refusal) if path in files}
    changed = {path: _accepting(files[path], code) for path, code in refused.items()}
    return {**files, **changed} if changed else None


def build(files: Mapping[str, str], environment: str, registry: Registry) -> BuildResult:
    """Build a repository, and accept its writes that have no key."""
    built = package.build({k: v.encode() for k, v in files.items()}, environment, registry)
    accepting = after("\n".join(map(str, built.findings)), files)
    return build(accepting, environment, registry) if accepting else built


def _accepting(text: str, code: str) -> str:
    if text.startswith(_JSON_LIST):
        return f'{_JSON_LIST}"{code}", {text.removeprefix(_JSON_LIST)}'
    if text.startswith("{"):
        return f'{_JSON_LIST}"{code}"], {text[1:]}'
    if _TOP_LEVEL_LIST.search(text):
        return _TOP_LEVEL_LIST.sub(rf"\g<0>{code}, ", text)
    return f"{text.removesuffix('\n')}\naccept_warnings: [{code}]\n"
