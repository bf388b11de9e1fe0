"""Each profile whose application can run here passes the suite against the real server."""

from dataclasses import replace

import pytest

from molecule.connectors.http.sync.endpoint import Endpoint
from molecule.definition.imported import catalog
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from tests.applications.added_profile import profile_of, real_peer_class
from tests.applications.checks import RecordChecks, check_sign_in
from tests.applications.peers.tryton import DEACTIVATABLE

pytestmark = [pytest.mark.slow, pytest.mark.server, pytest.mark.soak]


def case(name, *values):
    # An application's first start prepares a database that the later ones copy.
    return pytest.param(name, *values, marks=pytest.mark.xdist_group(name))


REAL = [name for name in catalog.names() if real_peer_class(name)]
RECORDS = [case(name, record) for name in REAL for record in profile_of(name).records]


@pytest.mark.parametrize(("name", "record"), RECORDS)
async def test_the_suite_passes(profile, record, monkeypatch, tmp_path):
    await check_sign_in(profile)
    checks = RecordChecks(profile, record)
    await checks.check_steps()
    if profile.file.records[record].get("sync") is not False:
        await checks.check_sync(monkeypatch, tmp_path)


@pytest.mark.parametrize(
    ("name", "record"),
    [case("redmine", "issues"), case("tryton", "parties"), case("wordpress", "posts")],
)
async def test_the_server_applies_the_filter_of_changes(profile, record):
    await profile.peer.seed(record, [profile.peer.samples[record].values(0)])
    changed = await profile.run(f"{record}.list", since="2001-01-01T00:00:00Z")
    assert len(changed) == len(await profile.peer.stored(record))
    assert await profile.run(f"{record}.list", since="2099-01-01T00:00:00Z") == []


@pytest.mark.parametrize("name", [case("redmine")])
async def test_redmine_searches_for_text(profile):
    issues = [{"project_id": 1, "subject": subject} for subject in ("Oil pump", "Paint wall")]
    await profile.peer.seed("issues", issues)
    (found,) = await profile.run("search", text="pump")
    assert found["title"].endswith("Oil pump")


async def error_of(profile, operation, values, **settings):
    outcome = await profile.load([profile.step(operation, **settings)], values).outcome()
    assert outcome.state == "FAILED"
    return outcome.error


async def created(profile, record, values):
    (new,) = await profile.run(f"{record}.create", values, output="replace")
    return new


@pytest.mark.parametrize("name", [case("redmine")])
async def test_redmine_ignores_a_status_and_the_step_fails(profile):
    values = {"project_id": "main", "subject": " Oil pump", "estimated_hours": "1:30"}
    assert "changed `status_id`;" in await error_of(
        profile, "issues.create", values | {"status_id": 999}
    )
    target = {"record_id": (await created(profile, "issues", values))["id"]}
    values = {"status_id": 999, "notes": "Done", "subject": "Oil it"}
    assert "changed `status_id`;" in await error_of(profile, "issues.update", values, **target)
    await profile.run("issues.update", {"status_id": 2, "assigned_to_id": None}, **target)
    (stored,) = await profile.run("issues.get", **target)
    assert (stored["status"]["id"], stored["subject"]) == (2, "Oil it")


@pytest.mark.parametrize("name", [case("wordpress")])
async def test_wordpress_changes_a_slug_and_the_step_fails(profile):
    values = {"title": 'Tom\'s "A" & B...', "content": "a -- b", "slug": "it", "status": "publish"}
    await profile.run("posts.create", values)
    assert "changed `slug`;" in await error_of(profile, "posts.create", values)
    assert "it-2" in [one["slug"] for one in await profile.peer.stored("posts")]


@pytest.mark.parametrize("name", [case("wordpress")])
async def test_wordpress_keeps_a_date_that_is_written_as_null(profile):
    date = "2020-01-02T03:04:05Z"
    for record in ("posts", "pages", "comments"):
        values = profile.peer.samples[record].values
        (new,) = await profile.run(
            f"{record}.create", values(0) | {"date_gmt": date}, output="replace"
        )
        target = {"record_id": new["id"]}
        for field in ("date", "date_gmt"):
            for others in ({"content": field}, {}):
                change = {field: None, **others}
                error = await error_of(profile, f"{record}.update", change, **target)
                assert f"changed `{field}`;" in error
                (stored,) = await profile.run(f"{record}.get", **target)
                assert (stored["date_gmt"], stored["content"]["raw"]) == (date, field), record
        await profile.run(f"{record}.update", {"date_gmt": "2021-01-01T00:00:00"}, **target)
        assert (await profile.run(f"{record}.get", **target))[0]["date_gmt"].startswith("2021")
        (new,) = await profile.run(
            f"{record}.create", values(1) | {"date_gmt": None}, output="replace"
        )
        assert new["date_gmt"] > "2025"


@pytest.mark.parametrize("name", [case("wordpress")])
async def test_wordpress_times_keep_their_instant(profile, monkeypatch, tmp_path):
    peer, berlin, utc = profile.peer, "2020-07-01T00:30:00+02:00", "2020-06-30T22:30:00"
    sample = peer.samples["posts"]
    dated = replace(sample, values=lambda n: sample.values(n) | {"date_gmt": berlin})
    peer.samples["posts"] = dated
    (new,) = await profile.run("posts.create", dated.values(0), output="replace")
    assert new["date_gmt"] == f"{utc}Z"

    job, table = RecordChecks(profile, "posts").new_sync(monkeypatch, tmp_path)
    table.insert(dated.values(1))
    assert not await job.questions()
    assert not (await job.poll())["records"]["written"]
    stored = {one["slug"]: one["date_gmt"] for one in await peer.stored("posts")}
    assert (stored["tea-0"], stored["tea-1"]) == (utc, utc)
    assert table.by("slug")["tea-0"]["date_gmt"] == f"{utc}Z"


@pytest.mark.parametrize("name", [case("wordpress")])
async def test_wordpress_schedules_a_post_with_a_future_date(profile):
    values = {"title": "Soon", "status": "publish", "date_gmt": "2099-01-01T00:00:00"}
    assert (await created(profile, "posts", values))["status"] == "future"
    status = "${$toMillis(launch) > $millis() ? 'future' : 'publish'}"
    values |= {"status": status, "date_gmt": "${launch}"}
    for year, expected in ((2099, "future"), (2020, "publish")):
        document = {"launch": f"{year}-01-01T00:00:00Z"}
        (post,) = await profile.run("posts.create", document, values=values, output="replace")
        assert post["status"] == expected


@pytest.mark.parametrize(
    ("name", "record"), [case("wordpress", "categories"), case("wordpress", "tags")]
)
async def test_wordpress_finds_a_term_by_its_exact_name(profile, record):
    names = ["Tea", "Tea cups", "R&D", "R&D labs", "> 5", "Tom's", '"A"  b', "100% _", "Grün", "0"]
    names += ["Q&A <new>", "R&amp;D"]
    terms = {x: await created(profile, record, {"name": x}) for x in names}
    for text, term in terms.items():
        assert term["name"].split() == text.split()
        for match in ({"name": text}, {"slug": term["slug"]}):
            found = await profile.run(f"{record}.find", {"wanted": match}, match="${wanted}")
            assert [one["id"] for one in found] == [term["id"]], match
    for match in ({"name": "Te"}, {"name": "R&"}, {"name": "Tea", "slug": "tea-cups"}):
        assert await profile.run(f"{record}.find", match=match) == []


@pytest.mark.parametrize(
    ("name", "record", "field", "key"),
    [
        case("wordpress", "categories", "name", "name"),
        case("wordpress", "categories", "name", "slug"),
        case("wordpress", "tags", "name", "slug"),
        case("wordpress", "users", "first_name", "username"),
        case("wordpress", "comments", "author_name", "author_name"),
    ],
)
async def test_wordpress_syncs_an_escaped_name(
    profile, record, field, key, *, monkeypatch, tmp_path
):
    peer = profile.peer
    sample = peer.samples[record] = replace(peer.samples[record], key=key)
    job, table = RecordChecks(profile, record).new_sync(monkeypatch, tmp_path)
    others = {one["id"] for one in await peer.stored(record)}
    values = sample.values(0) | {field: "R&D"}
    await peer.seed(record, [values])
    table.insert(values)

    async def agreed(plain, escaped):
        assert not await job.questions()
        assert not (await job.poll())["records"]["written"]
        (stored,) = (one for one in await peer.stored(record) if one["id"] not in others)
        assert stored[field] == escaped
        assert table.size() == len(others) + 1
        assert plain in [one[field] for one in table.by(key).values()]
        return stored["id"]

    record_id = await agreed("R&D", "R&amp;D")
    table.update(field, "R&D", {field: "Q&A <new>"})
    await agreed("Q&A <new>", "Q&amp;A &lt;new&gt;")
    if field != key:  # A sync asks a person if the target changes a match field.
        await peer.edit(record, record_id, {field: "P&L &lt;old&gt;"})
        await agreed("P&L <old>", "P&amp;L &lt;old&gt;")


@pytest.mark.parametrize("name", [case("redmine")])
async def test_redmine_fails_only_for_a_changed_read_only_field(profile):
    new = await created(profile, "issues", {"project_id": 1, "subject": "Pump"})
    target = {"record_id": new["id"]}
    error = await error_of(profile, "issues.update", {"status": {"id": 5}}, **target)
    assert "`status` is read-only" in error
    (issue,) = await profile.run("issues.get", **target)
    await profile.run("issues.update", issue | {"status_id": 5}, **target)
    assert (await profile.run("issues.get", **target))[0]["status"]["id"] == 5


@pytest.mark.parametrize("name", [case("tryton")])
async def test_tryton_takes_numbers_and_shows_booleans(profile, monkeypatch, tmp_path):
    peer, checks = profile.peer, RecordChecks(profile, "sale_lines")
    values = peer.samples["sale_lines"].values(0) | {"unit_price": 19.99, "quantity": "3"}
    await profile.run("sale_lines.create", values)
    (line,) = await peer.stored("sale_lines")
    assert (line["unit_price"], line["quantity"]) == ("19.99", 3)

    sample = peer.samples["sale_lines"]
    monkeypatch.setitem(sample.change, "unit_price", 0.1)  # The column then holds numbers.
    job, table = checks.new_sync(monkeypatch, tmp_path)
    await job.poll()
    table.update("description", line["description"], sample.change)
    await job.poll()
    assert not await job.questions()
    assert [one["unit_price"] for one in await peer.stored("sale_lines")] == ["0.1"]

    await peer.seed("parties", [{"name": "Former"}, {"name": "Current"}])
    active = {one["name"]: one["active"] for one in await profile.run("parties.list")}
    assert active["Former"] is False
    assert active["Current"] is True


@pytest.mark.parametrize("name", [case("tryton")])
async def test_tryton_creates_inactive_records(profile, monkeypatch, tmp_path):
    peer = profile.peer
    for record in DEACTIVATABLE:
        sample = peer.samples[record]
        key, (field, changed) = sample.key, *sample.change.items()
        inactive = replace(sample, values=lambda n, of=sample.values: of(n) | {"active": False})
        peer.samples[record] = inactive

        async def stored(number, record=record, key=key):
            (row,) = (one for one in await peer.stored(record) if one[key] == f"N-{number}")
            return row

        (new,) = await profile.run(f"{record}.create", inactive.values(1), output="replace")
        assert new["active"] is False
        assert inactive.values(1).items() <= (await stored(1)).items()

        job, table = RecordChecks(profile, record).new_sync(monkeypatch, tmp_path)
        table.insert(inactive.values(2))
        assert not await job.questions()
        assert inactive.values(2).items() <= (await stored(2)).items()
        assert not (await job.poll())["records"]["written"]

        table.update(key, "N-2", {"active": True, field: changed})
        assert not await job.questions()
        assert {"active": True, field: changed}.items() <= (await stored(2)).items()


@pytest.mark.parametrize("name", [case("tryton")])
async def test_a_sync_completes_a_create_whose_second_request_failed(
    profile, monkeypatch, tmp_path
):
    peer, send = profile.peer, Endpoint.send
    values = peer.samples["parties"].values
    peer.samples["parties"] = replace(
        peer.samples["parties"], values=lambda n: values(n) | {"active": False}
    )
    job, table = RecordChecks(profile, "parties").new_sync(monkeypatch, tmp_path)
    failures = []

    async def failing_send(endpoint, side, message):
        if not failures or failures[0][0] != endpoint.name:
            return await send(endpoint, side, message)
        _, error_class = failures.pop(0)
        if endpoint.name == "create":  # Only the response is lost.
            await send(endpoint, side, message)
        raise StepError("injected", error_class=error_class)

    monkeypatch.setattr(Endpoint, "send", failing_send)
    refused, lost = ("update", ErrorClass.PERMANENT), ("update", ErrorClass.TRANSIENT_UNKNOWN)
    lost_create = ("create", ErrorClass.TRANSIENT_UNKNOWN)
    cases = ([refused], [refused] * 3, [lost], [lost] * 2, [lost_create], [lost_create, refused])
    for number, injected in enumerate(cases):
        failures[:] = injected
        table.insert(values(number) | {"active": False})
        for _ in range(len(injected) + 2):
            await job.poll()
            assert not table.by("code")[f"N-{number}"]["active"], injected
        rows = [one for one in await peer.stored("parties") if one["code"] == f"N-{number}"]
        assert ([one["active"] for one in rows], failures) == ([False], []), injected
    assert not await job.questions()
