"""Translate a map of the X12 validator pyx12 into a strict EDI message schema."""

import posixpath
import re
from collections import Counter
from collections.abc import Iterator
from copy import deepcopy
from itertools import count, pairwise
from typing import Any, Final

from molecule.design.schemas.inputs import ImportRequest, Translation
from molecule.formats.xml.documents import InvalidXml, decode_xml, parse_xml
from molecule.model.errors import InvalidConfig

_TYPES: Final = {"DT": "date", "TM": "time", "R": "decimal", "N": "integer", "N0": "integer"}
_DATE_FORMAT, _DATE_OR_PERIOD = "1250", "1251"
_HL_LOOP: Final = "loop[segment/@xid='HL']"
_Settings = dict[str, Any]


def translate(request: ImportRequest) -> Translation:
    """Translate a map, with the types of the `dataele.xml` beside it. Raises `InvalidConfig`."""
    root = _parse(request, request.paths[0])
    dictionary = posixpath.join(posixpath.dirname(request.paths[0]), "dataele.xml")
    start = root.find(".//segment[@xid='ST']")
    if start is None:
        raise InvalidConfig("the map has no ST segment, so it describes no transaction set")
    if dictionary not in request.files:
        raise InvalidConfig("dataele.xml holds the types of the map's elements; import it too")
    _nest_levels(start.getparent())
    translator = _Translator(start.getparent(), _parse(request, dictionary))
    group_version = _header_code(root, "GS08")
    version = _header_code(root, "ST03") or group_version
    reference = root.find(".//element[@xid='ST03']")
    settings = {
        "standard": "x12",
        "message": _header_code(root, "ST01") or root.get("xid"),
        "version": version,
        "version_in_header": bool(version) and reference is not None and _is_used(reference),
        # Some maps have the group header of another transaction set.
        "functional_id": _header_code(root, "GS01") if group_version[:10] == version[:10] else "",
        "strict": True,
        "segments": translator.entries(start.getparent(), {"edi"}),
    }
    return Translation(
        _set({"description": _get(root, "name"), "edi": _set(settings)}),
        notes=[f"{what}: {', '.join(sorted(names))}" for what, names in translator.notes.items()],
    )


class _Translator:
    def __init__(self, body: Any, dictionary: Any) -> None:
        self._types = {each.get("ele_num"): each for each in dictionary.iter("data_ele")}
        self._tags = Counter(each.get("xid") for each in body.iter("segment"))
        self.notes: dict[str, set[str]] = {}

    def _note(self, what: str, name: str) -> None:
        self.notes.setdefault(what, set()).add(name)

    def entries(self, loop: Any, names: set[str], *, has_start: bool = False) -> list[_Settings]:
        entries: list[_Settings] = []
        for at, (node, is_required) in enumerate(_members(loop, is_required=True)):
            if has_start and not at:
                entries += [] if node.get("xid") == "HL" else [self._segment(node, names)]
                continue
            limit = _repeat(_get(node, "repeat" if node.tag == "loop" else "max_use"))
            for entry in self._loops(node) if node.tag == "loop" else [self._segment(node, set())]:
                name = _unique(node, names)
                if len(entry.get("fields", ())) == 1 and not limit:
                    entry["fields"], name = {name: entry["fields"].popitem()[1]}, ""
                entries.append(
                    _set({"name": name, "required": is_required, "repeat": limit, **entry})
                )
        return entries

    def _loops(self, loop: Any) -> list[_Settings]:
        """Return a loop, or one for each level that its HL segment may have."""
        first = next(_members(loop, is_required=True), (None,))[0]
        if first is None:
            return []
        entry = {"id": re.sub("[^A-Za-z0-9]", "", loop.get("xid", ""))[:6]}
        segments = self.entries(loop, set(), has_start=True)
        if first.get("xid") != "HL":
            return [{**entry, "segments": segments}]
        elements = {_number(each): each for each in first.findall("element") if _is_used(each)}
        levels = _codes(elements.get(3))
        if not levels:
            raise InvalidConfig(f"loop {loop.get('xid')}: HL03 needs `valid_codes`")
        flag = {"child_code": False} if elements.get(4) is None else {}
        return [{**entry, "level": level, **flag, "segments": segments} for level in levels]

    def _segment(self, segment: Any, names: set[str]) -> _Settings:
        tag, fields = segment.get("xid"), dict[str, _Settings]()
        for node in filter(_is_used, segment.iterchildren("element", "composite")):
            repeat = {"repeat": _repeat(_get(node, "repeat"))}
            if node.tag == "element":
                fields[_unique(node, names)] = self._field(node, f"e{_number(node)}") | repeat
                continue
            leader = ""
            for part in filter(_is_used, node.findall("element")):
                name = _unique(part, names)
                fields[name] = field = self._field(part, f"e{_number(node)}.c{_number(part)}")
                field |= repeat
                if not _is_required(node) and field["required"]:
                    field |= {"with": leader} if leader else {"required": False, "default": ""}
                    leader = leader or name
        when = {}
        for name, field in list(fields.items()):
            is_qualifier = field["at"] in (("e2",) if tag == "ENT" else ("e1", "e1.c1"))
            if is_qualifier and self._tags[tag] > 1 and field["required"] and field["codes"]:
                codes = field.pop("codes")
                when[field["at"]] = codes if codes[1:] else codes[0]
                if not codes[1:]:
                    del fields[name]
            elif tag == "LX":
                field["sequence"] = True
        _type_dates(fields)
        notes = [each.text or "" for each in segment.findall("syntax")]
        rules = [text for text in notes if re.fullmatch("[PRECL]([0-9]{2}){2,}", text)]
        for text in set(notes).difference(rules):
            self._note("These syntax notes are malformed, and are not checked", f"{tag} {text}")
        fields = {name: _set(field) for name, field in fields.items()}
        return _set({"segment": tag, "when": when, "rules": rules, "fields": fields})

    def _field(self, element: Any, at: str) -> _Settings:
        reference, codes = _get(element, "data_ele"), _codes(element)
        if (definition := self._types.get(reference)) is None:
            self._note("These elements are not in dataele.xml, and are read as text", reference)
            definition = {}
        for external in element.xpath("valid_codes/@external"):
            self._note("These external code lists change often, and are not checked", external)
            codes = []
        if element.find("regex") is not None:
            self._note("The patterns of these elements are not checked", element.get("xid", at))
        kind, is_required = definition.get("data_type", ""), _is_required(element)
        shortest, longest = (_integer(definition.get(each, "")) for each in ("min_len", "max_len"))
        return {
            "at": at,
            "type": _TYPES.get(kind),
            "decimals": int(kind[1]) if re.fullmatch("N[1-9]", kind) else 0,
            "required": is_required,
            "codes": codes,
            "default": codes[0] if is_required and len(codes) == 1 else "",
            "min_length": 0 if codes or shortest == 1 else shortest,
            "max_length": 0 if codes else longest,
            "reference": reference if reference.isdecimal() else "",
        }


def _nest_levels(body: Any) -> None:
    """Put each HL loop under its parent, which a map need not do for pyx12."""
    loops = body.xpath(f".//{_HL_LOOP}")
    for previous, loop in pairwise(loops):
        parent_ids = loop.xpath("segment/element[@xid='HL02']")
        if any(map(_is_required, parent_ids)) and not loop.xpath(f"ancestor::{_HL_LOOP}"):
            loop.set("usage", "S")
            previous.append(loop)
    # If the patient is the subscriber, a dependent's levels are directly under the subscriber.
    for loop in body.xpath(f".//{_HL_LOOP}[segment/element[@xid='HL03']/valid_codes/code='23']")[
        :1
    ]:
        if len(loop.getparent().xpath(_HL_LOOP)) == 1:
            for inner in map(deepcopy, loop.xpath(_HL_LOOP)):
                inner.set("usage", "S")
                loop.addprevious(inner)


def _type_dates(fields: dict[str, _Settings]) -> None:
    """Make a date of each element whose format can only be a single day."""
    for (name, format_), (_, value) in list(pairwise(fields.items())):
        is_pair = (format_["reference"], value["reference"]) == (_DATE_FORMAT, _DATE_OR_PERIOD)
        is_needed = value["repeat"] or any(each.get("with") == name for each in fields.values())
        if is_pair and format_.get("codes") == ["D8"] and not is_needed:
            value.update(type="date", format_at=fields.pop(name)["at"])


def _members(loop: Any, *, is_required: bool) -> Iterator[tuple[Any, bool]]:
    """Yield a loop's segments and loops, including those of wrappers, and which are required."""
    for node in filter(_is_used, loop.iterchildren("segment", "loop")):
        first = next(node.iterchildren("segment", "loop"), None)
        # Maps mark the table of details as optional, but a claim without its levels is empty.
        is_level = first is not None and first.get("xid") == "HL"
        is_needed = (is_required or is_level) and _is_required(node)
        if node.get("type") == "wrapper" or (first is not None and first.tag == "loop"):
            yield from _members(node, is_required=is_needed)
        elif node.get("xid") not in ("ST", "SE"):
            yield node, is_needed


def _parse(request: ImportRequest, path: str) -> Any:
    try:
        return parse_xml(decode_xml(request.files[path]))
    except InvalidXml as error:
        raise InvalidConfig(f"{posixpath.basename(path)}: {error}") from None


def _get(node: Any, name: str) -> str:
    """Return a property, which the format's two versions store as a child or an attribute."""
    return str(node.get(name) or node.findtext(name) or "").strip()


def _is_used(node: Any) -> bool:
    return _get(node, "usage") != "N"


def _is_required(node: Any) -> bool:
    return _get(node, "usage") == "R"


def _codes(element: Any) -> list[str]:
    texts = () if element is None else element.xpath("valid_codes/code/text()")
    return list(dict.fromkeys(filter(None, (text.strip() for text in texts))))


def _header_code(root: Any, name: str) -> str:
    """Return the element's only code, or the newest revision of its only guide."""
    codes = _codes(root.find(f".//element[@xid='{name}']"))
    return max(codes) if len({code[:10] for code in codes}) == 1 else ""


def _integer(text: str) -> int:
    return int(text) if re.fullmatch("[0-9]{1,9}", text) else 0


def _number(element: Any) -> int:
    return _integer(_get(element, "seq"))


def _repeat(text: str) -> bool | int:
    return False if text in ("", "1") else _integer(text) or True


def _unique(node: Any, names: set[str]) -> str:
    words = re.findall("[a-z0-9]+", (_get(node, "name") or node.get("xid", "")).lower())
    base = "_".join(words if words and words[0][0].isalpha() else ["field", *words])
    base = base.removesuffix("_hierarchical_level")
    name = next(
        each for at in count(1) if (each := f"{base}_{at}" if at > 1 else base) not in names
    )
    names.add(name)
    return name


def _set(settings: _Settings) -> _Settings:
    """Return the settings that differ from their defaults."""
    return {name: value for name, value in settings.items() if value or name == "child_code"}
