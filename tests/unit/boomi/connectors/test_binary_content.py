"""Content that is only copied or converted keeps its bytes."""

import base64

import pytest

from tests.unit.boomi import exports as x
from tests.unit.boomi.connectors.builders import chain, connector, show, use

SERVICE = '<HttpSettings url="https://example.com/api"/>'
PDF = base64.b64encode(b"%PDF\xff\xe9\0").decode()
GET = "<HttpGetAction/>"
GET_WITH_HEADER = (
    '<HttpGetAction><responseHeaderMapping><header headerFieldName="X-Id" targetPropertyName="ID"/>'
    "</responseHeaderMapping></HttpGetAction>"
)
UPLOAD = (
    '<HttpSendAction methodType="POST" dataContentType="application/pdf" returnResponses="true"/>'
)


def convert(number, options=""):
    step = f'<step index="1" processtype="{number}">{options}</step>'
    return "dataprocess", f"<dataprocess>{step}</dataprocess>"


ENCODE, DECODE, ZIP = convert(6), convert(7), convert(4)
UNZIP = convert(5, '<dataprocessunzip actionType="Get"/>')


@pytest.mark.parametrize("content", [PDF, ""])
@pytest.mark.parametrize("get", [GET, GET_WITH_HEADER])
def test_a_download_is_encoded_unchanged(imported, get, content):
    headers = {"content-type": "application/pdf;charset=ISO-8859-1"}
    imported(connector("http", SERVICE, get=get), chain(get=use("get"), encode=ENCODE)).check(
        answers={"get": {"status": 200, "headers": headers, "body_base64": content}},
        expect={"documents": [content]},
    )


def test_bytes_pass_from_one_data_process_shape_to_the_next(imported):
    process = chain(decode=DECODE, pack=ZIP, unpack=UNZIP, encode=ENCODE)
    imported(process).check(input=[PDF], expect={"documents": [PDF]})


@pytest.mark.parametrize(
    ("reader", "format_"), [(UNZIP, "bytes"), (use("upload"), "bytes"), (DECODE, "text")]
)
def test_a_reader_in_a_subprocess_decides_the_format(imported, reader, format_):
    get = x.shape("get", *use("get"), "call")
    result = imported(
        connector("http", SERVICE, get=GET, upload=UPLOAD),
        x.process("main", "get", get, x.call("child", "done"), x.RETURN),
        chain("child", read=reader),
    )
    assert result.read()["steps"][0]["response_format"] == format_


def test_content_that_is_needed_in_both_forms_is_reported(imported):
    process = x.process(
        "main",
        "get",
        x.shape("get", *use("get"), "both"),
        x.shape("both", "branch", '<branch numBranches="2"/>', {"1": "show", "2": "encode"}),
        x.shape("show", *show(), "done"),
        x.shape("encode", *ENCODE, "done"),
        x.RETURN,
    )
    assert "damages binary files" in imported(connector("http", SERVICE, get=GET), process).reasons
