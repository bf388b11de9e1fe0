"""Recognize the data contract rules with which a registry asks its clients to encrypt."""

import base64
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple


class EncryptionRule(NamedTuple):
    """A rule for the whole payload, or for the fields with one of `tags`."""

    name: str
    is_for_payload: bool
    tags: tuple[str, ...]

    def may_apply(self, entry: Mapping[str, Any], texts: Iterable[str]) -> bool:
        """Return False only if no tag occurs in the schema's metadata or in any of its files."""
        if self.is_for_payload or not self.tags:
            return True
        tags_by_path = (entry.get("metadata") or {}).get("tags") or {}
        searched = [*tags_by_path.values(), *map(_searchable, texts)]
        return any(tag in each for tag in self.tags for each in searched)


def encryption_rules(entry: Mapping[str, Any]) -> list[EncryptionRule]:
    """Return the rules that a producer must apply, given the registry's response for a schema."""
    rule_set = entry.get("ruleSet") or {}
    if rule_set.get("enableAt") in ("GATEWAY", "SERVER", "NONE"):
        return []
    return [
        EncryptionRule(rule.get("name", ""), type_ != "ENCRYPT", tuple(rule.get("tags") or ()))
        for phase in ("domainRules", "encodingRules")
        for rule in rule_set.get(phase) or ()
        if (type_ := str(rule.get("type")).upper()) in ("ENCRYPT", "ENCRYPT_PAYLOAD")
        and rule.get("mode") != "READ"
        and not rule.get("disabled")
    ]


def _searchable(text: str) -> str:
    """Decode a compiled Protobuf file, which holds its tags as plain strings."""
    try:
        return base64.b64decode(text, validate=True).decode(errors="replace")
    except ValueError:
        return text
