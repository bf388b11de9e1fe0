"""Search the component catalog, and describe one component without the console's form hints."""

from collections.abc import Mapping
from typing import Any, Final

from molecule.model.errors import InvalidInput, NotFound
from molecule.model.schemas.design.guidance import ComponentDetails, ComponentSummary
from molecule.node.design import guides, word_search
from molecule.node.operation_handlers import View

_SUGGESTIONS_MAX: Final = 5
_KEPT_HINTS: Final = ("x-kind", "x-connector")
"""They say whether a string is an expression or a template, and which connection it needs."""
_LEFT_OUT: Final = ("not", "$ref")
"""`x-kind` says the same: that a string is no template, or that a value is a list of steps."""
_NESTED: Final = ("items", "additionalProperties", "anyOf", "oneOf", "allOf")
_REFERENCE_PAGE: Final = "reference/components.md"
"""The page to which the links in a field's description are relative."""


def find(catalog: View, query: Mapping[str, str]) -> View:
    """Return the summaries of the components that match `q` and `kind`."""
    matches = word_search.ranked(_of_kind(catalog, query), query.get("q", ""), _texts)
    shown = matches[: int(query.get("limit", len(matches)))]
    items = [{name: item[name] for name in ComponentSummary.model_fields} for item in shown]
    return {"items": items, "total": len(matches)}


def describe(catalog: View, type_: str, query: Mapping[str, str]) -> View:
    """Return the component of a type. Raises if there is none, or if `kind` must select one."""
    candidates = _of_kind(catalog, query)
    matches = [item for item in candidates if item["type"] == type_]
    if not matches:
        similar = word_search.ranked(candidates, type_, _texts)[:_SUGGESTIONS_MAX]
        names = ", ".join(dict.fromkeys(item["type"] for item in similar))
        hint = f"similar types: {names}" if names else "search the components for its purpose"
        raise NotFound(f"there is no {query.get('kind') or 'component'} {type_} ({hint})")
    if len(matches) > 1:
        kinds = " or ".join(item["kind"] for item in matches)
        raise InvalidInput(
            f"several components are named {type_}: set kind to {kinds}", field="kind"
        )
    (item,) = matches
    own, common = item["fields"]["properties"], catalog["common"]["properties"]
    shared = {name: common[name] for name in item["common_fields"] if name not in own}
    fields = _readable({**item["fields"], "properties": own | shared})
    return {name: item[name] for name in ComponentDetails.model_fields} | {"fields": fields}


def _of_kind(catalog: View, query: Mapping[str, str]) -> list[View]:
    kind, kinds = query.get("kind"), sorted({item["kind"] for item in catalog["items"]})
    if kind and kind not in kinds:
        raise InvalidInput(f"kind must be one of {', '.join(kinds)}, not {kind!r}", field="kind")
    return [item for item in catalog["items"] if not kind or item["kind"] == kind]


def _texts(item: View) -> tuple[str, ...]:
    return (
        f"{item['type']} {item['title']}",
        " ".join((item["system"] or "", *item["search_terms"])),
        f"{item['summary']} {item['kind']}",
    )


def _readable(schema: Any) -> Any:
    """Return a schema without what only forms and validators use, and with links that resolve."""
    if isinstance(schema, list):
        return [_readable(each) for each in schema]
    if not isinstance(schema, dict):
        return schema
    readable: dict[str, Any] = {}
    for keyword, value in schema.items():
        if keyword == "properties":
            readable[keyword] = {name: _readable(field) for name, field in value.items()}
        elif keyword == "description":
            readable[keyword] = guides.with_full_links(_REFERENCE_PAGE, value)
        elif keyword in _NESTED:
            readable[keyword] = _readable(value)
        elif keyword in _KEPT_HINTS or not (keyword.startswith("x-") or keyword in _LEFT_OUT):
            readable[keyword] = value
    return readable
