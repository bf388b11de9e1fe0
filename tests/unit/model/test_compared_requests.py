"""A repeated record is the same request in any order of fields, and has the digest of 0.8.0."""

import pytest

from molecule.model.records import compared_requests

FORM = "application/x-www-form-urlencoded"


@pytest.mark.parametrize(
    ("headers", "content", "compared"),
    [
        ({}, b'{"z":1.10,"a":2}', b'{"a":2,"z":1.1}'),
        ({"content-type": "application/fhir+json; x=1"}, b'{"z":1,"a":2}', b'{"a":2,"z":1}'),
        ({"Content-Type": "application/x-ndjson"}, b'{"z":1,"a":2}\n', b'{"a":2,"z":1}\n'),
        ({"Content-Type": FORM}, b"z=2&z=1&a_b=3&a%5B0%5D=4", b"a%5B0%5D=4&a_b=3&z=2&z=1"),
        ({"Content-Type": "text/plain"}, b"1.10", b"1.10"),
        ({}, b"no JSON", b"no JSON"),
    ],
)
def test_the_content_of_an_http_request(headers, content, compared):
    body = {"method": "POST", "path": "/", "headers": headers, "content": content}
    assert compared_requests.of_target(body) == body | {"content": compared}


def test_only_a_serialized_value_of_a_request_to_the_cluster_changes():
    assert compared_requests.of_cluster({"queue": "q", "value": '{"z":1.0,"a":1.10}'}) == {
        "queue": "q",
        "value": '{"a":1.1,"z":1}',
    }
    dispatch = {"process": "p", "value": "1.10"}
    assert compared_requests.of_cluster(dispatch) == dispatch
