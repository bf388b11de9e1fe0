"""`molecule process template` writes a repository that needs only its connections."""

from datetime import UTC, datetime

import pytest
import yaml

from molecule.cli.authoring.connectors.add import add
from molecule.cli.authoring.templates import copy_template
from molecule.cli.client.failures import Failure
from molecule.config import Limits
from molecule.definition.authoring.lint import lint
from tests.unit.rehearsal.case_runner import REGISTRY


def files_in(folder):
    return {path.relative_to(folder).as_posix(): path.read_bytes() for path in folder.rglob("*.*")}


@pytest.mark.slow
def test_the_template_passes_lint_with_the_shipped_profiles(tmp_path):
    copy_template("order-to-cash", folder=tmp_path)
    add("woocommerce", set_=("address=https://shop.example.com", "key=ck_1"), folder=tmp_path)
    add("odoo", set_=("address=https://erp.example.com", "database=erp"), folder=tmp_path)
    result = lint(files_in(tmp_path), REGISTRY, Limits())
    assert [each.what for each in (*result.faults, *result.warnings)] == []


def test_orders_are_taken_from_today_on(tmp_path):
    before = datetime.now(UTC).date().isoformat()
    copy_template("order-to-cash", folder=tmp_path)
    values = yaml.safe_load(files_in(tmp_path)["environments/dev.yaml"])["values"]
    assert values["first_order_day"] in (before, datetime.now(UTC).date().isoformat())


def test_existing_files_stay_as_they_are(tmp_path, capsys):
    (tmp_path / "environments").mkdir()
    (tmp_path / "environments/dev.yaml").write_text("environment: dev\n")
    copy_template("order-to-cash", folder=tmp_path)
    assert "first_order_day" in capsys.readouterr().out
    (tmp_path / "processes/flow/take-orders.yaml").unlink()
    files = files_in(tmp_path)
    assert files["environments/dev.yaml"] == b"environment: dev\n"
    with pytest.raises(Failure, match="nothing was written"):
        copy_template("order-to-cash", folder=tmp_path)
    assert files_in(tmp_path) == files
