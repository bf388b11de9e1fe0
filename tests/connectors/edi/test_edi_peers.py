"""EDI and AS2 against two independent programs: the validator pyx12 and the partner mock-edi."""

import subprocess
from pathlib import Path

import aiohttp
import pytest

from molecule.design.schemas.importing import import_files
from molecule.design.schemas.inputs import ImportRequest
from molecule.formats.schemas import schema_files
from tests.connectors import programs
from tests.connectors.as2.stations import OPEN, station
from tests.connectors.as2.test_exchange import until
from tests.connectors.edi.test_edi import Shop, isa
from tests.connectors.edi.test_edi_schemas import edifact_order, orders
from tests.ports import free_port

pytestmark = [pytest.mark.server, pytest.mark.slow]

_VALIDATE = """
import logging, sys
from pyx12 import params, x12n_document
logging.basicConfig(level=logging.ERROR)
sys.exit(not x12n_document.x12n_document(params.params(), sys.argv[1], None, None))
"""


def installed(name, program):
    path = Path(__file__).parents[3] / ".servers" / name / "bin" / program
    if not path.exists():
        pytest.skip(f"{name} is not installed (./dev servers {name})")
    return str(path)


def assert_valid(text, folder):
    (file := folder / "sent.edi").write_text(text)
    command = [installed("pyx12", "python"), "-I", "-c", _VALIDATE, file]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (result.returncode, result.stderr) == (0, ""), text


def segments(text):
    return [
        {"tag": tag} | {f"e{at}": element for at, element in enumerate(elements, 1)}
        for tag, *elements in (segment.split("*") for segment in text.split("~"))
    ]


async def test_pyx12_accepts_an_enrollment_sent_to_a_partner_for_claims(tmp_path):
    shop = Shop(version="005010X222A1", authorization="env:USER", password="env:WORD")
    await shop.partner.open()
    body = segments(
        "BGN*00*1*20260301*1200****2~N1*P5*SHOP*FI*123456789~N1*IN*ACME*FI*987654321~"
        "INS*Y*18*021*28*A***FT~REF*0F*7~NM1*IL*1*DOE*JO"
    )
    await shop.run("send", {"message": {"e1": "834", "e3": "005010X220A1"}, "segments": body})
    assert_valid(shop.sent[0], tmp_path)


@pytest.mark.parametrize(
    ("kind", "version", "code"), [("997", "004010X098A1", ""), ("999", "005010X222A1", "*19")]
)
async def test_pyx12_accepts_negative_acknowledgements(tmp_path, kind, version, code):
    claim = f"ST*837*0001*{version}~bht*0019~NM1*\xff~SE*4*0001~"
    group = f"GS*HC*ACME*SHOP*20260301*1200*5*X*{version}~{claim}GE*1*5~"
    shop = Shop(acknowledge_with=kind)
    content = isa(group * 2, groups=2).replace("*00501*", f"*{version[:5]}*")
    await shop.run("receive", content.encode("latin-1"))
    bad_segments, repeated_group = shop.sent
    assert "K3*BHT*2**1~" in bad_segments
    assert "K3*NM1*3**8~" in bad_segments
    assert f"AK9*R*1*1*0{code}~" in repeated_group
    assert_valid(bad_segments + repeated_group, tmp_path)


CLAIM = (
    "BHT*0019*00*1*20260301*1200*CH~NM1*41*2*CLINIC*****46*T1~PER*IC*JO*TE*5550100100~"
    "NM1*40*2*PLAN*****46*P1~HL*1**20*1~NM1*85*2*CLINIC*****XX*1234567893~N3*1 ROAD~"
    "N4*TOWN*OH*441140001~REF*EI*123456789~HL*2*1*22*0~SBR*P*18*******CI~NM1*IL*1*DOE*JO****MI*M1~"
    "NM1*PR*2*PLAN*****PI*P1~CLM*C1*40.5***11:B:1*Y*A*Y*Y~HI*ABK:J020~LX*1~"
    "SV1*HC:99213*40.5*UN*1***1~DTP*472*D8*20260227~"
)


async def test_an_imported_map_reads_rejects_and_writes_claims(tmp_path, monkeypatch):
    maps = next(Path(installed("pyx12", "python")).parents[1].glob("lib/*/site-packages/pyx12/map"))
    names = ("837.5010.X222.A1.xml", "dataele.xml")
    files = {f"schemas/{name}": (maps / name).read_bytes() for name in names}
    schema = import_files(ImportRequest("claim", list(files), files)).schema
    monkeypatch.setattr(schema_files, "load_named", lambda *_: schema)
    shop = Shop(acknowledge_with="999").define("receive", "send", schema="claim")
    content = orders(CLAIM, "", CLAIM.replace("11:B:1", "11:X:1"), kind="837")
    content = content.replace("GS*PO", "GS*HC").replace("005010X1", "005010X222A1")
    [claim] = await shop.run("receive", content)
    [information] = claim["billing_provider"][0]["subscriber"][0]["claim_information"]
    assert information["total_claim_charge_amount"] == 40.5
    await shop.run("send", claim)
    answer, copy = shop.sent
    assert "AK2*837*0002~IK3*BHT*2**3~" in answer
    assert "IK3*HL*2*2000*3~IK5*R*5~" in answer
    assert "IK3*CLM*15*2300*8~IK4*5:2*1332*7*X~IK5*R*5~AK9*P*3*3*1~" in answer
    assert f"ST*837*0001*005010X222A1~{CLAIM}SE" in copy
    assert_valid(answer + copy, tmp_path)


@pytest.fixture
async def mock_edi(tmp_path):
    port = free_port()
    command = [installed("mock-edi", "mock-edi"), "--port", str(port), "--deliver-to", "127.0.0.1"]
    program = programs.Program(command, tmp_path, port, programs.accepts)
    try:
        await program.start()
        yield f"http://127.0.0.1:{port}"
    finally:
        await program.kill()


async def test_mock_edi_answers_an_order_over_as2_and_accepts_the_acknowledgements(mock_edi):
    names = {"local_id": "ACME", "partner_id": "MOCKEDI"}
    plain = {"identity": None, "sign": "none", "encrypt": "none", "receipt": "unsigned", **OPEN}
    shop = Shop(version="004010", tolerate=["wrong_usage"], **names)
    order = segments("BEG*00*SA*4711**20260301~PO1*1*10*EA*12.50**VP*WIDGET-001~CTT*1")
    async with (
        station(base_url=f"{mock_edi}/as2", **names, **plain) as as2,
        aiohttp.ClientSession(mock_edi, raise_for_status=True) as control,
    ):
        await control.patch("/_mock/partners/ACME", json={"as2_url": as2.url})
        await shop.run("send", {"message": {"e1": "850"}, "segments": order})
        await as2.send(shop.sent[0], content_type="application/edi-x12")
        await until(lambda: len(as2.cluster.values()) == 4 or as2.warnings)
        answers = await shop.run("receive", b"".join(as2.cluster.values()))
        for number, acknowledgement in enumerate(shop.sent[1:]):
            await as2.send(acknowledgement, str(number), content_type="application/edi-x12")
        outstanding = await (await control.get("/_mock/unacknowledged")).json()
    assert [each["message"]["e1"][0]["c1"] for each in answers] == ["855", "856", "810"]
    assert (shop.errors, as2.warnings, outstanding) == ([], [], [])


@pytest.mark.parametrize(
    ("name", "line", "schemas", "invalid"),
    [
        (
            "ACME",
            {"vendor_part": "WIDGET-001", "unit": "EA"},
            ["x12-850", "x12-855", "x12-856", "x12-810"],
            orders("PO1*1*two~"),
        ),
        (
            "EURODIS",
            {"item": "WIDGET-001", "item_type": "VP", "unit": "PCE"},
            ["edifact-orders", "edifact-desadv", "edifact-invoic"],
            edifact_order("BGM+220+A'LIN+1'QTY+21:x'UNS+S'"),
        ),
    ],
    ids=["x12", "edifact"],
)
async def test_mock_edi_trades_in_the_built_in_schemas(mock_edi, name, line, schemas, invalid):
    # mock-edi does not know the optional CNT of a DESADV.
    edifact = {"standard": "edifact", "overrides": {"DESADV": {"change": {"line_count": None}}}}
    standard = {"version": "004010"} if name == "ACME" else edifact
    ids = {"local_qualifier": "ZZ" if name == "ACME" else "14", "partner_qualifier": "ZZ"}
    shop = Shop(local_id=name, partner_id="MOCKEDI", **ids, tolerate=["wrong_usage"], **standard)
    shop.define("send", schema=schemas[0]).define("receive", schemas=schemas)
    lines = [line | {"quantity": 10, "price": "12.50"}]
    await shop.run("send", {"number": "0047", "date": "2026-03-01", "lines": lines})
    async with aiohttp.ClientSession(mock_edi, raise_for_status=True) as control:
        await control.post("/edi", data=shop.sent[0])
        mailbox = await (await control.get(f"/_mock/mailbox?partner={name}&raw")).read()
        answers = await shop.run("receive", mailbox)
        invoice = answers[-1]
        assert (invoice["order_number"], invoice["lines"][0]["price"]) == ("0047", 12.5)
        assert invoice["total" if name == "ACME" else "lines_total"] == 125
        for schema, answer in zip(schemas[1:], answers, strict=True):
            await shop.define("send", schema=schema).run("send", answer)
        await shop.run("receive", invalid, shop.configure(**standard))
        for text in shop.sent:
            response = await control.post("/_mock/validate", data=text.encode("latin-1"))
            report = await response.json()
            assert report["clean"], (text, report["explain"])
