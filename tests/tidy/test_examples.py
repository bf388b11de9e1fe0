"""The process definitions shown in the documentation pass validation unchanged."""

import re
from collections.abc import Iterator

import yaml

from molecule.component import registry
from molecule.component.imported_api import Description
from molecule.definition import package
from molecule.definition.imported import catalog, file_writer
from molecule.definition.imported.connector_file import ConnectorFile
from molecule.model.errors import Finding
from tests.tidy.source import ROOT, assert_none, tracked

ENVIRONMENT = """environment: dev
connections:
  rates: {base_url: "https://rates.example.com"}
  store: {url: "sqlite:////tmp/rates.db"}
"""
CONNECTIONS = {
    "connections/rates.yaml": "connection: rates\nconnector: http\n",
    "connections/store.yaml": "connection: store\nconnector: sql\n",
}


def findings(files: dict[str, str]) -> tuple[Finding, ...]:
    content = {path: text.encode() for path, text in files.items()}
    return package.build(content, "dev", registry.discover(extensions=False)).findings


def example(page: str, pattern: str) -> str:
    found = re.search(pattern, (ROOT / page).read_text(encoding="utf-8"), re.DOTALL)
    assert found is not None
    return found[1]


def test_the_process_of_the_first_page_is_accepted() -> None:
    process = example("docs/processes.md", r"```yaml\n(molecule: 2\n.*?)```")
    files = {"processes/keep.yaml": process, "environments/dev.yaml": ENVIRONMENT, **CONNECTIONS}
    assert findings(files) == ()


def processes_in(page: str) -> Iterator[str]:
    """Yield every process that a page shows, and every list of steps wrapped in a process."""
    for block in re.findall(r"```yaml\n(.*?)```", page, re.DOTALL):
        parsed = yaml.safe_load(block)
        if isinstance(parsed, dict) and parsed.get("steps") and "process" in parsed:
            yield block if "molecule" in parsed else f"molecule: 2\n{block}"
        elif isinstance(parsed, list) and isinstance(parsed[0], dict) and "type" in parsed[0]:
            yield f"molecule: 2\nprocess: shown\ntrigger: {{type: manual}}\nsteps:\n{block}"


def files_for(page: str) -> dict[str, str]:
    """Return the files that a page tells its reader to create, and that its steps depend on."""
    if page == "docs/connectors/soap.md":
        folder = ROOT / "tests/connectors/soap"
        wsdl = Description(
            (folder / "orders.wsdl").read_bytes(), fetch=lambda name: (folder / name).read_bytes()
        )
        api = registry.discover(extensions=False).protocols["soap"].read(wsdl).api
        return {"connectors/shop.yaml": file_writer.write(ConnectorFile("soap", api, {}))}
    added = (
        set(re.findall(r"connector add ([\w-]+)", (ROOT / page).read_text("utf-8"))) if page else ()
    )
    names = [name for name in catalog.names() if name in added]
    return {f"connectors/{name}.yaml": catalog.content(name).decode() for name in names}


def violations(process: str, page: str = "") -> list[str]:
    """Return validation errors, except references to files that the page does not show."""
    parsed = findings(
        {"processes/shown.yaml": process, "environments/dev.yaml": "environment: dev"}
        | files_for(page)
    )
    return [
        str(finding)
        for finding in parsed
        if not re.search("unknown (connection|table)|has no route", str(finding))
    ]


def test_every_documented_process_is_valid() -> None:
    pages = {path: (ROOT / path).read_text("utf-8") for path in tracked() if path.endswith(".md")}
    del pages["docs/extending/README.md"]  # It needs its extension. tests/cluster runs it.
    shown = [(path, process) for path, page in pages.items() for process in processes_in(page)]
    assert len(shown) > 30
    errors = [f"{path}: {error}" for path, process in shown for error in violations(process, path)]
    # The Boomi page shows a placeholder, whose purpose is to fail validation.
    (placeholder,) = [error for error in errors if "was not translated" in error]
    assert placeholder.startswith("docs/boomi.md: ")
    errors.remove(placeholder)
    assert_none(errors)


def test_an_incomplete_step_is_found() -> None:
    (process,) = processes_in("```yaml\n- {id: all, type: foreach}\n```")
    assert violations(process)


def test_an_error_in_an_example_is_found() -> None:
    (process,) = processes_in((ROOT / "README.md").read_text("utf-8"))
    assert violations(process.replace("type: map", "type: mop"))
