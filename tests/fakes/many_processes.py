"""A repository of similar processes, for the tests that count the work done for each."""

from pathlib import PurePosixPath

from molecule.definition import package

SETTINGS = "environments/dev.yaml"


def repository(count):
    """Return schedules named `p0`, `p1` and so on, which use the connection `even` or `odd`."""
    files = {
        f"connections/{name}.yaml": f"connection: {name}\nconnector: http\n"
        for name in ("even", "odd")
    }
    files[SETTINGS] = f"""
environment: dev
values: {{region: 1}}
connections:
  even: {{base_url: "https://even.test"}}
  odd: {{base_url: "https://odd.test"}}
triggers: {{{", ".join(f"p{number}: on" for number in range(count))}}}
"""
    for number in range(count):
        files[f"processes/p{number}.yaml"] = f"""
molecule: 2
process: p{number}
trigger: {{type: schedule, cron: "0 0 1 6 *"}}
steps:
  - {{id: get, type: http.request, connection: {("even", "odd")[number % 2]}, path: /rates}}
"""
    return files


def edited(files, path, old, new):
    assert old in files[path]
    return files | {path: files[path].replace(old, new)}


def encoded(files):
    return {path: text.encode() for path, text in files.items()}


def record_parses(monkeypatch):
    """Return a list that receives the name of each process that is compiled from now on."""
    names, parse = [], package.parse_process

    def recording(content, file, *arguments, **options):
        names.append(PurePosixPath(file).stem)
        return parse(content, file, *arguments, **options)

    monkeypatch.setattr(package, "parse_process", recording)
    return names
