"""Read flat file and EDI profiles. `record_functions` describes the layout that they produce."""

from typing import Any, Final
from xml.etree.ElementTree import Element

from molecule.boomi.export_reader import Component
from molecule.boomi.profile_model import FORMAT_HINT, FieldPath, Profile, size
from molecule.boomi.translation import UntranslatableError, child, is_set

_Part = dict[str, Any]
_CHARACTERS: Final = {
    "comma": ",", "star": "*", "bar": "|", "tab": "\t", "tick": "`", "semicolon": ";", "plus": "+",
    "colon": ":", "carat": "^", "ampersand": "&", "tilde": "~", "newline": "\n",
    "singlequote": "'", "carriagereturn": "\r", "textqualifierdouble": '"',
    "textqualifiersingle": "'", "na": "",
}  # fmt: skip
_GENERATED: Final = {"hierarc1": "level", "hierarc2": "parent", "hierarcsum": "levels", "na": ""}
_MESSAGE_HEADERS: Final = {"x12": "ST", "edifact": "UNH", "odette": "UNH", "userdef": ""}


def read_flat_file(component: Component, *, for_writing: bool) -> Profile:
    """Return a `csv` or `fixed_width` profile if that format fits, and else a `records` profile."""
    body = component.body
    general, first = child(body, ".//GeneralInfo"), child(body, ".//FlatFileRecord")
    profile = Profile(component.name, "records", layout={"terminator": "\r\n"})
    layout = profile.layout
    if general.get("fileType") == "delimited":
        options = child(body, ".//DelimitedOptions")
        layout["delimiter"] = _character(options, "fileDelimiter", "")
        layout["quote"] = _character(options, "textQualifier", "na")
        escapes = options.get("delimiterEscape"), options.get("textQualifierEscape")
        if escapes[0] or escapes[1] not in {None, "", layout["quote"]}:
            raise UntranslatableError(f"{component.name} has an escape character", FORMAT_HINT)
    else:
        layout["pad"] = child(body, ".//DataOptions").get("padcharacter", " ")
    if is_set(general.get("useColumnHeaders")):
        layout["header"] = [item.get("name", "") for item in _flat_fields(first)]
    records = body.findall("DataElements/FlatFileRecord") or body.findall("FlatFileRecord")
    parts = layout["parts"] = _flat_records(profile, records, ())
    if len(parts) != 1 or "parts" in parts[0] or "when" in parts[0]:
        return profile
    parts[0].pop("detect", None)
    table = _csv(profile, for_writing) if "delimiter" in layout else _fixed(profile, for_writing)
    if table is None:
        return profile
    for name, element in _named(_flat_fields(first)).items():
        table.add(element, (name,))
    return table


def _csv(profile: Profile, for_writing: bool) -> Profile | None:  # noqa: FBT001
    layout = profile.layout
    names = [item["name"] for item in layout["parts"][0]["fields"]]
    # Boomi quotes every text field, whereas the CSV format quotes only where it must.
    is_quoted = for_writing and layout["quote"]
    if is_quoted or len(layout["delimiter"]) != 1 or layout.get("header", names) != names:
        return None
    settings = {"delimiter": layout["delimiter"], "header": "header" in layout, "columns": names}
    if layout["quote"] != '"':
        settings["quote"] = layout["quote"] or "none"
    if for_writing:
        settings["escape_formulas"] = "none"
    return Profile(profile.name, "csv", layout=settings)


def _fixed(profile: Profile, for_writing: bool) -> Profile | None:  # noqa: FBT001
    if profile.layout["pad"] != " " or "header" in profile.layout:
        return None
    columns, end = [], 0
    for item in sorted(profile.layout["parts"][0]["fields"], key=lambda item: item["at"]):
        if item["at"] < end or not item["width"]:
            return None
        if item["at"] > end:
            columns.append({"name": f"unused_{end}", "width": item["at"] - end})
        columns.append({name: item[name] for name in ("name", "width", "align") if name in item})
        end = item["at"] + item["width"]
    settings = {"line_end": "crlf", "widths": "characters"} if for_writing else {"trimmed": True}
    return Profile(profile.name, "fixed_width", layout={"columns": columns, **settings})


def _flat_fields(record: Element) -> list[Element]:
    return record.findall("FlatFileElements/FlatFileElement") or record.findall("FlatFileElement")


def _flat_records(profile: Profile, records: list[Element], path: FieldPath) -> list[_Part]:
    parts = []
    for name, record in _named(records).items():
        item = (*path, name, None)
        children = record.findall("FlatFileRecord")
        children += record.findall("FlatFileElements/FlatFileRecord")
        if children:
            own = {"name": "_", **_flat_record(profile, record, (*item, "_"))}
            part = {"parts": [own, *_flat_records(profile, children, item)]}
        else:
            part = _flat_record(profile, record, item)
        parts.append({"name": name, "repeats": True, **part})
    return parts


def _flat_record(profile: Profile, record: Element, path: FieldPath) -> _Part:
    fields, identity = [], {}
    for index, (name, element) in enumerate(_named(_flat_fields(record)).items()):
        profile.add(element, (*path, name))
        fields.append({"name": name, **_position(profile, element, index)})
        if profile.layout.get("quote") and element.get("dataType", "character") == "character":
            fields[-1]["quoted"] = True
        if is_set(element.get("useToIdentifyFormat")):
            identity[name] = element.get("identityValue", "")
    if record.get("detectFormat") != "uniquevalues":
        return {"detect": "size", "fields": fields}
    if not identity:
        reason = f"the record {record.get('name')} of {profile.name} has no identity value"
        raise UntranslatableError(reason, FORMAT_HINT)
    return {"when": identity, "fields": fields}


def read_edi(component: Component) -> Profile:
    """Return an X12, EDIFACT or user-defined EDI profile."""
    body = component.body
    standard = child(body, ".//EdiGeneralInfo").get("standard", "")
    if standard not in _MESSAGE_HEADERS:
        raise UntranslatableError(f"{component.name} has the EDI standard {standard}", FORMAT_HINT)
    options = child(body, ".//EdiDelimitedOptions")
    layout: _Part = {"terminator": _character(options, "segmentchar", "newline")}
    if child(body, ".//EdiFileOptions").get("fileType") == "datapositioned":
        layout["pad"] = child(body, ".//EdiDataOptions").get("padcharacter", " ")
    else:
        layout["delimiter"] = _character(options, "fileDelimiter", "")
        layout["component"] = _character(options, "compositeDelimiter", "colon")
    if header := _MESSAGE_HEADERS[standard]:
        kind = child(body, ".//EdiOptions/*")
        names = "transmission" if header == "ST" else "messageType version release controlAgency"
        layout |= {"start": header, "type": [kind.get(name, "") for name in names.split()]}
    if header == "UNH":
        layout["release"] = "?"
    profile = Profile(component.name, "edi", layout=layout)
    layout["parts"] = _edi_parts(profile, child(body, "DataElements"), ())
    return profile


def _edi_parts(profile: Profile, parent: Element, path: FieldPath) -> list[_Part]:
    parts = []
    children = [item for item in parent if item.tag in {"EdiLoop", "EdiSegment"}]
    for name, element in _named(children).items():
        part: _Part = {"name": name}
        inner: FieldPath = (*path, name)
        is_loop = element.tag == "EdiLoop"
        if (element.get("loopRepeat", "1") if is_loop else element.get("maxUse")) != "1":
            part["repeats"], inner = True, (*inner, None)
        if element.get("loopingOption", "unique") == "unique":
            profile.unique.add(inner)
        for caption in ("loopId", "segmentName"):
            element.get(caption)
        profile.add(element, inner)
        if is_set(element.get("isContainer")) and not path:
            part["section"] = True
        if is_loop:
            part["parts"] = _edi_parts(profile, element, inner)
        else:
            part |= _segment(profile, element, inner)
        parts.append(part)
    return parts


def _segment(profile: Profile, segment: Element, path: FieldPath) -> _Part:
    part: _Part = {"tag": segment.get("name", "")}
    fields, index, component = [], 0, 0
    for name, element in _named(segment.findall("EdiDataElement")).items():
        profile.add(element, (*path, name))
        composite, generated = element.get("composite", "na"), element.get("autoGenOption", "na")
        if "sub" in composite or generated not in _GENERATED:
            reason = f"{name} in {profile.name} is a sub-composite or a generated control total"
            raise UntranslatableError(reason, FORMAT_HINT)
        if is_set(element.get("repeating")) or is_set(segment.get("repeatAction")):
            reason = f"{name} in {profile.name} repeats inside its segment"
            profile.refusals[element.get("key")] = UntranslatableError(reason, FORMAT_HINT)
        index, component = (index, component + 1) if composite == "comp" else (index + 1, 1)
        is_sized = is_set(element.get("validateData"))
        settings = {
            "component": composite != "na" and component,
            "generated": _GENERATED[generated],
            "rule": is_set(rule := element.get("writeRule")) and rule,
            "min": is_sized and size(element, "minLength"),
            "max": is_sized and size(element, "maxLength"),
            "numeric": is_sized and profile.nodes[element.get("key", "")].data_type == "number",
        }
        used = {setting: value for setting, value in settings.items() if value}
        fields.append({"name": name, **_position(profile, element, index), **used})
    if is_set(segment.get("useAdditionalCriteria")):
        qualifier = profile.node(segment.get("additionalElementKey")).path[-1]
        part["when"] = {qualifier: segment.get("additionalElementValue", "")}
    return part | {"fields": fields}


def _position(profile: Profile, element: Element, index: int) -> _Part:
    align = {"align": "right"} if element.get("justification") == "right" else {}
    if "delimiter" in profile.layout:
        return {"at": index}
    if not (width := size(element, "length")):
        reason = f"the field {element.get('name')} of {profile.name} has no length"
        profile.refusals[element.get("key")] = UntranslatableError(reason, FORMAT_HINT)
    return {"at": size(element, "startColumn"), "width": width, **align}


def _named(elements: list[Element]) -> dict[str, Element]:
    """Return elements by name, with a number after each repeated name."""
    named: dict[str, Element] = {}
    for position, element in enumerate(elements, 1):
        name = element.get("name") or "record"
        while name in named:
            name += f"_{position}"
        named[name] = element
    return named


def _character(options: Element, name: str, default: str) -> str:
    kind = options.get(name, default).removesuffix("delimited")
    special = options.get(f"{name}Special", "")
    if kind in _CHARACTERS:
        return _CHARACTERS[kind]
    if kind.startswith("other") and special:
        return special
    codes = {text: chr(code) for code in range(128) for text in (str(code), f"0x{code:02x}")}
    if kind.startswith("byte") and special.lower() in codes:
        return codes[special.lower()]
    raise UntranslatableError(f"the {name} {kind} has no translation", FORMAT_HINT)
