"""`molecule process template` writes a repository that needs only its credentials and rows."""

from datetime import UTC, date, datetime
from itertools import zip_longest

import pytest
import yaml

from molecule.cli.authoring.templates import copy_template
from molecule.cli.client.failures import Failure
from molecule.config import Limits
from molecule.definition.authoring.lint import lint
from molecule.definition.imported import catalog, connector_file
from molecule.design import order_to_cash
from tests.unit.rehearsal.case_runner import REGISTRY

ANSWERS = (
    *("woocommerce.address=https://shop.example.com", "woocommerce.key=ck_1"),
    *("odoo.address=https://erp.example.com", "odoo.database=erp"),
)
CHOICES = {"shop": "woocommerce", "erp": "odoo", "set_": ANSWERS}
SHOPS, ERPS = map(order_to_cash.names, order_to_cash.ROLES)
PAIRS = [(shop or SHOPS[0], erp or ERPS[0]) for shop, erp in zip_longest(SHOPS, ERPS)]


def files_in(folder):
    return {path.relative_to(folder).as_posix(): path.read_bytes() for path in folder.rglob("*.*")}


def example_answers(role, name):
    asked = connector_file.read(catalog.content(name)).connection["ask"]
    questions = asked | order_to_cash.part(role, name).values
    required = {key: one for key, one in questions.items() if "default" not in one}
    return [f"{name}.{key}={one.get('example', 'example')}" for key, one in required.items()]


@pytest.mark.slow
@pytest.mark.parametrize(("shop", "erp"), PAIRS)
def test_each_application_passes_lint(tmp_path, shop, erp):
    answers = (*example_answers("shop", shop), *example_answers("erp", erp))
    copy_template("order-to-cash", shop=shop, erp=erp, set_=answers, folder=tmp_path)
    result = lint(files_in(tmp_path), REGISTRY, Limits())
    assert [each.what for each in (*result.faults, *result.warnings)] == []


@pytest.mark.slow
def test_the_settings_have_both_connections_and_start_today(tmp_path, capsys):
    before = datetime.now(UTC).date().isoformat()
    copy_template("order-to-cash", **CHOICES, folder=tmp_path)
    settings = yaml.safe_load(files_in(tmp_path)["environments/dev.yaml"])
    assert settings["values"]["first_order_day"] in (before, datetime.now(UTC).date().isoformat())
    assert settings["connections"]["odoo"]["base_url"] == "https://erp.example.com/json/2"
    assert settings["connections"]["woocommerce"]["credential"] == "woocommerce-secret"
    printed = capsys.readouterr().out
    assert "molecule credential set odoo-key" in printed
    assert "overwrites the prices and stock in WooCommerce" in printed


@pytest.mark.slow
def test_existing_files_stay_as_they_are(tmp_path, capsys):
    (tmp_path / "environments").mkdir()
    (tmp_path / "environments/dev.yaml").write_text("environment: dev\nvalues: {own: 1}\n")
    copy_template("order-to-cash", **CHOICES, first_day=date(2026, 3, 1), folder=tmp_path)
    assert 'first_order_day: "2026-03-01"' in capsys.readouterr().out
    (tmp_path / "processes/flow/take-orders.yaml").unlink()
    files = files_in(tmp_path)
    assert yaml.safe_load(files["environments/dev.yaml"])["values"] == {"own": 1}
    with pytest.raises(Failure, match="nothing was written"):
        copy_template("order-to-cash", shop="woocommerce", erp="odoo", folder=tmp_path)
    assert files_in(tmp_path) == files


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({"erp": ""}, r"--shop \S*woocommerce\S* --erp \S*odoo"),
        ({"shop": "odoo"}, "does not support odoo; choose one of .*woocommerce"),
        ({"set_": ("address=x",)}, "start the name with woocommerce. or odoo."),
        pytest.param({"set_": ANSWERS[:3]}, "--set odoo.database=", marks=pytest.mark.slow),
    ],
)
def test_a_wrong_choice_writes_nothing(tmp_path, changes, expected):
    with pytest.raises(Failure) as raised:
        copy_template("order-to-cash", **CHOICES | changes, folder=tmp_path)
    raised.value.add_note(raised.value.then)
    assert raised.match(expected)
    assert files_in(tmp_path) == {}
