"""Measure the HL7 v2 reader by CPU time, one message per call as a listener receives them."""

import time
from typing import Final

from molecule.formats import records
from molecule.formats.layouts import read_layout
from molecule.formats.reading import read_all
from tests.bench.bench_cluster import Disturbed
from tests.bench.figures import Figures, Goal, Scale

PARSED: Final = Goal("applications", "HL7 v2 parsing, per core", "messages/s", 2_000, at_least=True)

_HEADER: Final = "MSH|^~\\&|LAB|NORTH|EHR|NORTH|20260131120000||{kind}|{number}|P|2.5.1"
_PATIENT: Final = (
    (
        "PID|1||{number}^^^NORTH^MR~9{number}^^^STATE^PI||TEST^PATIENT^A||19700101|F|||"
        "1 MAIN ST^^SPRINGFIELD^IL^62701^USA||^PRN^PH^^1^555^5550100|||M||A{number}"
    ),
    (
        "PV1|1|I|W4^12^B^NORTH||||100^TEST^DOCTOR^^^DR|||MED||||7|||||V{number}"
        "|||||||||||||||||||||||||20260131113000"
    ),
)
_ADMISSION: Final = (
    "EVN|A01|20260131120000",
    *_PATIENT,
    "NK1|1|TEST^RELATIVE|SPO^Spouse^HL70063|1 MAIN ST^^SPRINGFIELD^IL^62701|^PRN^PH^^1^555^5550101",
    "AL1|1|DA|70618^Penicillin^RXNORM|MO|Rash \\T\\ itching",
    "DG1|1||J18.9^Pneumonia^I10||20260131|A",
    "IN1|1|PLAN1|INS1|EXAMPLE INSURANCE|2 HIGH ST^^SPRINGFIELD^IL^62702|||G100",
)
_RESULT: Final = (
    *_PATIENT,
    "ORC|RE|O{number}|F{number}||CM",
    "OBR|1|O{number}|F{number}|24323-8^Metabolic panel^LN|||20260131114500",
    *(
        f"OBX|{n}|NM|234{n}-7^Analyte {n}^LN||{90 + n}|mg/dL^^UCUM|70-99|N|||F|||20260131115500"
        for n in range(1, 9)
    ),
)


def note_rate(figures: Figures, scale: Scale) -> None:
    """Parse admissions and laboratory results in equal numbers."""
    kinds = (("ADT^A01^ADT_A01", _ADMISSION), ("ORU^R01^ORU_R01", _RESULT))
    messages = [
        "\r".join((_HEADER, *segments, "")).format(kind=kind, number=number).encode()
        for number in range(500 if scale.is_quick else 2_000)
        for kind, segments in kinds
    ]
    options = records.ReadOptions("hl7", layout=read_layout("hl7", None))
    started = time.process_time()
    for message in messages:
        (record,) = read_all((message,), options)
        if isinstance(record, records.BadRecord):
            raise Disturbed(f"an HL7 message was rejected: {record.reason}")
    seconds = time.process_time() - started
    mean_bytes = sum(map(len, messages)) // len(messages)
    figures.note(PARSED, len(messages) / seconds, mean_bytes=mean_bytes)
