"""Removing a person's records leaves all other bytes, ids and types as they were."""

import pytest

from molecule.data.rows import row_batches
from molecule.model.codec import payload
from molecule.model.document import Batch, Document, Stored
from molecule.model.types.exact_equality import is_identical
from molecule.model.types.typed_values import tagged
from molecule.node.erasure.content import plain_text
from molecule.node.erasure.content.record_ids import RecordIds
from molecule.node.erasure.content.removal import Removal
from molecule.node.erasure.subject import Subject
from molecule.steps.lists import diff_entries

PERSON = "Zoë-1001"


def a_removal(value=PERSON):
    def fetch(digest):
        return removal.uploads[digest]

    removal = Removal(Subject("test", "patient", value), RecordIds(), fetch)
    return removal


def rewritten(removal, *documents):
    return payload.decode_documents(removal.encoded(payload.encode_documents(documents)))


@pytest.mark.parametrize("size", [1, 7, 999])
@pytest.mark.parametrize("encoding", ["utf-8", "latin-1"])
@pytest.mark.parametrize(
    ("before", "own", "after"),
    [
        ("patient,note\r\na,1\r\n", f'{PERSON},"two\nlines"\r\n', f"{PERSON}1,3"),
        ('note;Patient\n"x;y";a\n', f"2;{PERSON}", ""),
        ('{"patient": "a"}\n', f'{{"patient": "{PERSON}"}}\n', '\n{"patient": "b"}\n'),
    ],
)
def test_a_row_is_cut_out_of_a_stored_file(before, own, after, encoding, size):
    removal, content = a_removal(), (before + own + after).encode(encoding)
    parts = [removal.store(content[at : at + size]) for at in range(0, len(content), size)]
    (document,) = rewritten(removal, Document("0", Stored("a.csv", parts)))
    remaining = b"".join(removal.uploads[part.digest] for part in document.value.parts)
    assert remaining == (before + after).encode(encoding)


@pytest.mark.parametrize(
    "value",
    [
        f"<all><p>{PERSON}</p>\n<p>b</p></all>",
        f"patient,sister\nb,{PERSON}\n",
        f'patient,note\n{PERSON},"open\nb,2\n',
        {"patient": "b", "sister": {"patient": PERSON}},
        [{"who": PERSON}, {"who": "b"}],
    ],
)
def test_what_may_be_someone_elses_is_kept_and_reported(value):
    removal = a_removal()
    assert rewritten(removal, Document("0", value)) == (Document("0", value),)
    assert removal.has_mention or removal.is_inseparable


def test_a_number_counts_only_in_the_key_field_and_the_types_stay():
    values, types = [{"patient": 42, "n": 1}, {"patient": 7, "n": 42}], {"n": "smallint"}
    given = [Document(str(at), value, types=types) for at, value in enumerate(values)]
    (kept,) = rewritten(a_removal("42"), *given)
    assert (kept, kept.types) == (given[1], types)


def test_the_remaining_items_keep_their_tags_and_no_tag_names_the_person():
    items = [{"patient": PERSON}, {"day": tagged("2026-03-01", "date")}, {"day": "2026-03-01"}]
    types = {PERSON: "date", "amount": "numeric"}
    given = Document("0", [*items, {"patient": "b"}]).with_properties(dict.fromkeys(types), types)
    (kept,) = rewritten(a_removal(), given)
    assert is_identical(kept.value, given.value[1:])
    assert kept.properties.declared == '{"amount":"numeric"}'


def test_a_batch_loses_a_row_that_its_list_does_not_refer_to():
    removal = a_removal()
    rows = row_batches.Rows.of_values([{"patient": name} for name in (PERSON, "b", "c")])
    batch = Batch(removal.store(row_batches.encode(rows)), 2, 9, start=1, parent="0")
    (new,) = rewritten(removal, batch.held_by(Document("0", None)))
    stored = row_batches.decode(removal.uploads[new.value.parts[0].digest], new).documents()
    assert stored == [Document("0.1", {"patient": "b"}), Document("0.2", {"patient": "c"})]


def test_a_dead_letter_keeps_its_other_variables():
    def letter(**values):
        return Document("0.1", {"n": 1}, properties={"$variables": {"values": values}})

    assert rewritten(a_removal(), letter(patient=PERSON, sum=3)) == (letter(sum=3),)


def test_an_unparsed_row_is_recognised_by_its_fields():
    row = Document("0", f"{PERSON},1,2".encode(), properties={"fields": {"patient": PERSON}})
    assert rewritten(a_removal(), row) == ()


def test_a_compressed_baseline_is_searched():
    part = diff_entries.encode_part([[f"Zoë-{n}", n, "", ""] for n in range(2_000)])
    assert PERSON in plain_text.possible_keys(part)
