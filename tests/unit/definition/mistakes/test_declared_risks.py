"""A strict environment refuses the wrong values that a run reports, if the file shows them."""

import json

import pytest

from molecule.config import Limits
from molecule.definition.authoring.lint import lint
from tests.unit.definition.authoring.test_combined_files import REGISTRY


def codes(*steps):
    listed = [{"id": f"s{at}", **step} for at, step in enumerate(steps)]
    process = {"molecule": 2, "process": "p", "owner": "me", "trigger": {"type": "manual"}}
    files = {
        "processes/p.yaml": json.dumps({**process, "steps": listed}),
        "connections/f.yaml": "connection: f\nconnector: file\n",
        "connections/db.yaml": "connection: db\nconnector: sql\n",
    }
    found = lint({name: text.encode() for name, text in files.items()}, REGISTRY, Limits())
    assert found.faults == ()
    return [one.code for one in (*found.warnings, *found.suggestions) if one.code]


def transform(output):
    xslt = (
        '<x:stylesheet version="2.0" xmlns:x="http://www.w3.org/1999/XSL/Transform">'
        f'<x:output {output}/><x:template match="/"><a/></x:template></x:stylesheet>'
    )
    return {"type": "xml.transform", "xslt": xslt}


LATIN = 'encoding="ISO-8859-1"'
XML = f'<?xml version="1.0" {LATIN}?><a>${{name}}</a>'


@pytest.mark.parametrize(
    ("first", "settings", "warns"),
    [
        (transform(LATIN), {}, True),
        (transform(LATIN), {"xml_declaration": "keep"}, False),
        (transform(LATIN), {"xml_declaration": "correct"}, False),
        (transform(LATIN), {"accept_warnings": ["malformed_output"]}, False),
        (transform(f'{LATIN} omit-xml-declaration="yes"'), {}, False),
        (transform('encoding="UTF-8"'), {}, False),
        ({"type": "message", "value": XML}, {}, True),
        ({"type": "message", "value": {"xml": XML, "id": "7"}}, {"from": "xml"}, True),
        ({"type": "message", "value": {"xml": XML, "id": "7"}}, {"from": "id"}, False),
    ],
)
def test_a_hash_of_xml_whose_declaration_is_corrected(first, settings, warns):
    digest = {"type": "data.hash", "as": "sha256", **settings}
    assert codes(first, digest) == ["malformed_output"] * warns
