"""Build the image, install the chart, and perform routine operations under traffic.

    ./dev chaos kubernetes                       in a lab: one real node, built from packages
    ./dev chaos kubernetes --operations first-use,rollout-restart
    ./dev chaos kubernetes --kube-context staging --repository registry.example.com/molecule

The lab needs root, Debian 12, cgroup v1, micromamba and npm. In your own cluster, the run needs
docker, kubectl, helm and a ReadWriteMany storage class, and works in a new namespace that it
deletes at the end. The exit code is 1 if an operation fails.
"""

import argparse
import asyncio
import dataclasses
import json
import os
import secrets
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from chaos.git_commit import current_commit
from chaos.kubernetes import images, installations, restarts, restores, steady_state
from chaos.kubernetes.images import DockerBuilder, Images, LabBuilder, lab
from chaos.kubernetes.namespace import Namespace, OperationFailed
from chaos.kubernetes.operation import Operation, Requests, nothing_installed, serving_without_helm
from chaos.kubernetes.run import Result, execute
from chaos.runner.main import VIOLATED, name_list_parser, print_line
from molecule.cli.console.command import build_if_needed

_AFTERWARDS: Final = Requests.AFTERWARDS
OPERATIONS: Final = (
    Operation("compose-as-pods", installations.compose_as_pods, Requests.NEVER, nothing_installed),
    Operation("rescue-one", installations.rescue_with_one_voter, _AFTERWARDS, nothing_installed),
    Operation(
        "rescue-soft", installations.rescue_with_soft_affinity, _AFTERWARDS, nothing_installed
    ),
    Operation("first-use", installations.first_use, _AFTERWARDS, nothing_installed),
    Operation("delete-leader", restarts.delete_leader),
    Operation("rollout-restart", restarts.rollout_restart),
    Operation("prometheus", steady_state.prometheus),
    Operation("evict-all", restarts.evict_all_voters),
    Operation("delete-all", restarts.delete_all_voters, Requests.MAY_FAIL),
    Operation("delete-all-cpu-limit", restarts.delete_all_under_cpu_limit, Requests.MAY_FAIL),
    Operation("helm-upgrade", restarts.change_values),
    Operation("lose-volume", restarts.lose_volume),
    Operation("scale-workers", restarts.scale_workers),
    Operation("large-load", steady_state.large_load),
    Operation("reinstall", restores.reinstall_over_volumes, _AFTERWARDS),
    Operation("restore", restores.backup_and_restore, _AFTERWARDS),
    Operation("empty-reinstall", restores.restore_after_empty_reinstall, _AFTERWARDS),
    Operation("kubectl-apply", restarts.add_extension, prepare=serving_without_helm),
    Operation("apply-repeatedly", restarts.apply_repeatedly, prepare=serving_without_helm),
    # Nodes of the last release cut off the callers that wait for them when they stop.
    Operation(
        "upgrade", restarts.upgrade, Requests.WAITING_MAY_FAIL, restarts.install_last_release
    ),
)
_PROBLEMS_SHOWN: Final = 8


def main(argv: Sequence[str]) -> int:
    """Run the command and return its exit code."""
    options = _parse(argv)
    commit = current_commit()
    tag = options.tag or f"chaos-{commit[:12]}{'-dirty' * commit.endswith('-dirty')}"
    wanted = Images(options.repository or "molecule", tag)
    may_reuse = bool(options.tag) or not tag.endswith("-dirty")
    try:
        with tempfile.TemporaryDirectory() as scratch:
            if not options.kube_context:
                return _run_in_lab(argv, wanted, Path(scratch), may_reuse=may_reuse)
            if not options.tag:
                images.build_all(DockerBuilder(), wanted, Path(scratch), may_reuse=may_reuse)
            _pin_context(options.kube_context, Path(scratch))
            return _run(options, wanted, commit)
    except (OSError, subprocess.CalledProcessError, OperationFailed) as error:
        print_line(f"cannot run: {error}; see ./dev chaos kubernetes --help for the requirements")
        return 2


def _parse(argv: Sequence[str]) -> argparse.Namespace:
    names = tuple(each.name for each in OPERATIONS)
    parser = argparse.ArgumentParser(
        prog="./dev chaos kubernetes",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument(
        "--operations",
        type=name_list_parser(names),
        default=names,
        help=f"comma-separated list of {', '.join(names)}; default: each once",
    )
    parser.add_argument("--kube-context", help="kubectl context of your cluster; default: the lab")
    parser.add_argument("--repository", help="image repository that your cluster can pull from")
    parser.add_argument("--tag", help="use the images of an earlier run, which printed this tag")
    parser.add_argument(
        "--shared-storage-class", default="", help="ReadWriteMany class; default: the default class"
    )
    parser.add_argument("--out", type=Path, help="new folder for the report, histories and logs")
    options = parser.parse_args(argv)
    if bool(options.kube_context) != bool(options.repository):
        parser.error("pass both --kube-context and --repository, or neither")
    if options.out and options.out.exists():
        parser.error(f"{options.out} exists; choose a new folder")
    return options


def _run_in_lab(argv: Sequence[str], wanted: Images, scratch: Path, *, may_reuse: bool) -> int:
    """Repeat this command on the lab's node, which has no link to this machine's network."""
    for source in (images.ROOT, images.last_release_source()):
        lab("fetch", str(source))
    lab("bases")
    build_if_needed()  # `molecule console` would otherwise build it without a network
    lab("up")
    try:
        images.build_all(LabBuilder(), wanted, scratch, may_reuse=may_reuse)
        in_lab = ("--kube-context=lab", "--repository=molecule", f"--tag={wanted.current}")
        command = (sys.executable, "-m", "chaos.run", "kubernetes", *argv, *in_lab)
        return lab("run", *command, check=False)
    finally:
        lab("down")


def _pin_context(name: str, folder: Path) -> None:
    """Let all later commands see only the named context, whatever the current one is."""
    view = ["kubectl", "config", "view", "--minify", "--flatten", f"--context={name}"]
    kubeconfig = folder / "kubeconfig"
    kubeconfig.touch(mode=0o600)
    kubeconfig.write_bytes(subprocess.run(view, stdout=subprocess.PIPE, check=True).stdout)
    os.environ["KUBECONFIG"] = str(kubeconfig)
    for variable in [each for each in os.environ if each.startswith(("HELM_KUBE", "MOLECULE_"))]:
        del os.environ[variable]


def _run(options: argparse.Namespace, wanted: Images, commit: str) -> int:
    out = options.out or Path(tempfile.mkdtemp(prefix="molecule-chaos-kubernetes-"))
    out.mkdir(parents=True, exist_ok=True)
    namespace = Namespace(f"molecule-chaos-{secrets.token_hex(3)}", options.shared_storage_class)
    print_line(f"namespace {namespace.name}; image tag {wanted.current}; results in {out}")
    by_name = {each.name: each for each in OPERATIONS}
    operations = [by_name[name] for name in options.operations]
    results = asyncio.run(execute(namespace, wanted, operations, out, _print_result))
    report = {"commit": commit, "results": [dataclasses.asdict(each) for each in results]}
    (out / "report.json").write_text(json.dumps(report, indent=1), encoding="utf-8")
    failed = sum(bool(each.problems) for each in results)
    print_line(f"{len(results) - failed} passed, {failed} failed")
    return VIOLATED if failed else 0


def _print_result(result: Result) -> None:
    print_line(
        f"{'FAILED' if result.problems else 'ok':6} {result.operation:20} {result.seconds:4} s  "
        f"sent {result.sent:4}  failed {result.failed:3}  {result.observed}"
    )
    for problem in result.problems[:_PROBLEMS_SHOWN]:
        print_line(f"       {problem}")
