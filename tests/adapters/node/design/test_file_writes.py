"""Lint notices when all items of a paged operation would go to the same file."""

from tests.connectors.openapi import shop

PROCESS = """\
molecule: 2
process: q
steps:
  - {id: read, type: shop.listOrders, connection: shop, %s}
  - {id: write, type: file.write, connection: out, path: orders.xlsx, format: excel}
"""


async def test_only_a_paged_operation_is_known_to_output_many_documents(api):
    files = {path: text.decode() for path, text in shop.repository("type: shop.refund").items()}
    files["connections/out.yaml"] = "connection: out\nconnector: file\n"
    files = {path: text for path, text in files.items() if not path.startswith("environments/")}
    for fields, is_warned in (("paginate: page", True), ("timeout: 5s", False)):
        result = await api("POST lint", {"files": files | {"processes/q.yaml": PROCESS % fields}})
        assert any("same file" in each["message"] for each in result["findings"]) is is_warned
