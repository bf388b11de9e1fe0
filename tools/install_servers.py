"""Install the servers and system tools that the tests and examples use.

Programs from conda-forge, npm, PyPI and Debian's unstable suite go into `.servers`. Other Debian
packages change the machine, so they are installed only with --system.
"""

import argparse
import os
import shlex
import shutil
import stat
import subprocess
import sys
import tempfile
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).resolve().parents[1]
_CONDA_CLIENTS: Final = ("micromamba", "mamba", "conda")


class InstallError(Exception):
    """A program is still missing. The message says how to install it."""


@dataclass(frozen=True, slots=True)
class Debian:
    """A Debian package, named like its entry in `SERVERS`."""

    file: str
    """A glob pattern for one file of the package."""

    def is_installed(self, _servers: Path) -> bool:
        return any(Path("/").glob(self.file.removeprefix("/")))


@dataclass(frozen=True, slots=True)
class Conda:
    """A conda-forge package."""

    package: str
    program: str
    folder: str = ""
    """A prefix of its own keeps the package off the tests' path, which includes `.servers/bin`."""
    refuses_root: bool = False
    """Root's tests run the program as another user, who must be able to read its prefix."""

    def is_installed(self, servers: Path) -> bool:
        is_on_path = not self.folder and shutil.which(self.program) is not None
        return is_on_path or (servers / self.folder / "bin" / self.program).exists()

    def install(self, servers: Path) -> None:
        prefix = servers / self.folder
        client = next((name for name in _CONDA_CLIENTS if shutil.which(name)), None)
        if client is None:
            raise InstallError(
                f"{self.package} comes from conda-forge, which needs micromamba, mamba or conda. "
                'Install micromamba with:\n  "${SHELL}" <(curl -L https://micro.mamba.pm/install.sh)'
            )
        if self.refuses_root and os.geteuid() == 0:
            prefix = _readable_by_others(prefix)
        # `create` refuses a folder that has other content, but `install` accepts this marker.
        (prefix / "conda-meta").mkdir(parents=True, exist_ok=True)
        (prefix / "conda-meta" / "history").touch()
        channel = ["--override-channels", "-c", "conda-forge"]
        _run([client, "install", "-y", "-q", "-p", str(prefix), *channel, self.package])


def _readable_by_others(prefix: Path) -> Path:
    """Return the prefix or, if it is in a private folder, a public one to which it then links.

    Programs have their prefix compiled in, so they cannot be copied after the installation.
    """
    parents = prefix.parent.resolve().parents
    if prefix.is_dir() or all(parent.stat().st_mode & stat.S_IXOTH for parent in parents):
        return prefix.resolve()
    public = Path(tempfile.mkdtemp(prefix=f"molecule-{prefix.name}-programs-"))
    public.chmod(0o755)
    prefix.parent.mkdir(exist_ok=True)
    prefix.unlink(missing_ok=True)  # A link remains when the temporary folder has been emptied.
    prefix.symlink_to(public)
    return public


@dataclass(frozen=True, slots=True)
class Pypi:
    """A package from PyPI, in a virtual environment of its own."""

    name: str
    version: str

    def is_installed(self, servers: Path) -> bool:
        metadata = f"{self.name.replace('-', '_')}-{self.version}.dist-info"
        return any((servers / self.name).glob(f"lib/*/*/{metadata}"))

    def install(self, servers: Path) -> None:
        uv, prefix = [sys.executable, "-m", "uv", "--quiet"], str(servers / self.name)
        _run([*uv, "venv", "--allow-existing", "--python", sys.executable, prefix])
        _run([*uv, "pip", "install", "--python", prefix, f"{self.name}=={self.version}"])


@dataclass(frozen=True, slots=True)
class Wheel:
    """The files of a package from PyPI, without its dependencies."""

    name: str
    version: str

    def is_installed(self, servers: Path) -> bool:
        metadata = f"{self.name.replace('-', '_')}-{self.version}.dist-info"
        return (servers / self.name / metadata).exists()

    def install(self, servers: Path) -> None:
        uv, target = [sys.executable, "-m", "uv", "--quiet"], str(servers / self.name)
        options = ["--no-deps", "--python-platform", "x86_64-manylinux2014", "--target", target]
        _run([*uv, "pip", "install", *options, f"{self.name}=={self.version}"])


@dataclass(frozen=True, slots=True)
class Npm:
    """Packages from npm. None of them needs an install script."""

    folder: str
    packages: tuple[str, ...]

    def is_installed(self, servers: Path) -> bool:
        modules = servers / self.folder / "node_modules"
        # npm writes its hidden lock file last.
        names = [".package-lock.json", *(each.rpartition("@")[0] for each in self.packages)]
        return _NODE.is_installed(servers) and all((modules / name).exists() for name in names)

    def install(self, servers: Path) -> None:
        if not _NODE.is_installed(servers):
            _NODE.install(servers)
        programs, prefix = servers / _NODE.folder / "bin", servers / self.folder
        prefix.mkdir(parents=True, exist_ok=True)
        options = ["--ignore-scripts", "--no-package-lock", "--no-audit", "--no-fund"]
        options += ["--loglevel", "error", "--prefix", str(prefix)]
        _run([str(programs / "npm"), "install", *options, *self.packages], first_on_path=programs)


@dataclass(frozen=True, slots=True)
class Singer:
    """A published tap or target, with the version of the Singer SDK that it is tested with."""

    name: str
    requirement: str
    sdk: str
    also: tuple[str, ...] = ()

    def is_installed(self, servers: Path) -> bool:
        manifest = servers / "singer" / self.name / "program.json"
        version = self.requirement.partition("==")[2]
        return manifest.exists() and f'"{version}"' in manifest.read_text(encoding="utf-8")

    def install(self, servers: Path) -> None:
        variables = [f"MOLECULE_PROGRAMS={servers / 'singer'}", "UV_COMPILE_BYTECODE=0"]
        command = [sys.executable, "-m", "molecule", "singer", "install", self.requirement]
        pins = [f"--also={each}" for each in (f"singer-sdk=={self.sdk}", *self.also)]
        _run(["env", *variables, *command, *pins])


@dataclass(frozen=True, slots=True)
class Unstable:
    """Packages of Debian's unstable suite, unpacked without their dependencies or scripts."""

    folder: str
    packages: tuple[str, ...]

    def is_installed(self, servers: Path) -> bool:
        return (servers / self.folder / "usr").exists()

    def install(self, servers: Path) -> None:
        (prefix := servers / self.folder).mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=prefix) as name:
            work = Path(name).resolve()
            (work / "lists" / "partial").mkdir(parents=True)
            (work / "sources.list").write_text(f"deb {_debian_mirror()} unstable main\n")
            # With its own sources and state, apt leaves those of the machine alone.
            settings = {
                "Dir::Etc::SourceList": work / "sources.list",
                "Dir::Etc::SourceParts": "-",
                "Dir::State::Lists": work / "lists",
                "Dir::State::status": os.devnull,
                "Dir::Cache": work,
            }
            apt = ["env", "-C", str(work), "apt-get", "-qq"]
            apt += [f"-o{key}={value}" for key, value in settings.items()]
            _run([*apt, "update"])
            _run([*apt, "download", *self.packages])
            for package in work.glob("*.deb"):
                _run(["dpkg-deb", "--extract", str(package), str(work / "root")])
            (work / "root" / "usr").rename(prefix / "usr")


def _debian_mirror() -> str:
    """Return the address from which this machine's apt gets Debian's main archive."""
    command = ["apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian"]
    if shutil.which(command[0]):
        listed = subprocess.run(command, capture_output=True, text=True, check=False).stdout
        if mirrors := listed.split():
            return mirrors[0]
    raise InstallError("apt knows no Debian mirror. On Debian, run:\n  sudo apt-get update")


@dataclass(frozen=True, slots=True)
class Odoo:
    """Debian's Odoo with its libraries from PyPI, and a database that the tests copy."""

    program: Unstable
    libraries: tuple[str, ...]

    def is_installed(self, servers: Path) -> bool:
        return (servers / self.program.folder / "template").exists()

    def install(self, servers: Path) -> None:
        if not SERVERS["postgresql"].is_installed(servers):
            raise InstallError("Odoo needs PostgreSQL. Run:\n  ./dev servers --system postgresql")
        if not self.program.is_installed(servers):
            self.program.install(servers)
        uv = [sys.executable, "-m", "uv", "--quiet"]
        prefix = str((servers / self.program.folder / "venv").resolve())
        # Odoo does not run on the project's Python yet.
        _run([*uv, "venv", "--allow-existing", "--python", "/usr/bin/python3", prefix])
        _run([*uv, "pip", "install", "--compile-bytecode", "--python", prefix, *self.libraries])
        _run(["env", "-C", str(ROOT), sys.executable, "-m", "tests.applications.servers.odoo"])


_ODOO_LIBRARIES: Final = (
    *("asn1crypto", "babel", "cbor2", "chardet", "cryptography", "docutils", "freezegun"),
    *("geoip2", "gevent", "idna", "jinja2", "libsass", "lxml", "lxml-html-clean", "num2words"),
    *("ofxparse", "openpyxl", "passlib", "pillow", "polib", "psutil", "psycopg2-binary"),
    *("pyopenssl", "pypdf2==2.12.1", "pyserial", "python-dateutil", "python-magic"),
    *("python-stdnum", "pytz", "pyusb", "qrcode", "reportlab", "requests", "rjsmin", "vobject"),
    *("werkzeug==3.0.1", "xlrd", "xlsxwriter", "xlwt", "zeep"),
)
_NODE: Final = Conda("nodejs=26", "node", "node26")
"""Several npm packages need a newer Node.js than Debian has."""

SERVERS: Final[dict[str, Debian | Conda | Npm | Odoo | Pypi | Singer | Unstable | Wheel]] = {
    "apache2-bin": Debian("/usr/sbin/apache2"),
    "chromium-headless-shell": Debian("/usr/bin/chromium-headless-shell"),
    "dovecot-imapd": Debian("/usr/lib/dovecot/imap"),
    "firefox-esr": Debian("/usr/bin/firefox-esr"),
    "gnupg": Debian("/usr/bin/gpg"),
    "gss-ntlmssp": Debian("/usr/lib/*/gssntlmssp/gssntlmssp.so"),
    "haproxy": Debian("/usr/sbin/haproxy"),
    "iptables": Debian("/usr/sbin/iptables-restore"),
    "krb5-admin-server": Debian("/usr/sbin/kadmin.local"),
    "krb5-kdc": Debian("/usr/sbin/krb5kdc"),
    "libapache2-mod-auth-gssapi": Debian("/usr/lib/apache2/modules/mod_auth_gssapi.so"),
    "libkrb5-dev": Debian("/usr/bin/krb5-config"),
    "libltdl7": Debian("/usr/lib/*/libltdl.so.7"),
    "mariadb-server": Debian("/usr/sbin/mariadbd"),
    "mosquitto": Debian("/usr/sbin/mosquitto"),
    "nats-server": Debian("/usr/sbin/nats-server"),
    "nftables": Debian("/usr/sbin/nft"),
    "nginx-light": Debian("/usr/sbin/nginx"),
    "openssh-server": Debian("/usr/sbin/sshd"),
    "pgbouncer": Debian("/usr/sbin/pgbouncer"),
    "php-cli": Debian("/usr/bin/php"),
    "php-mysql": Debian("/usr/lib/php/*/mysqli.so"),
    "postgresql": Debian("/usr/lib/postgresql/*/bin/initdb"),
    "prometheus": Debian("/usr/bin/promtool"),
    "prometheus-alertmanager": Debian("/usr/bin/amtool"),
    "redis-server": Debian("/usr/bin/redis-server"),
    "redmine": Debian("/usr/share/redmine/config.ru"),
    "redmine-sqlite": Debian("/var/lib/dpkg/info/redmine-sqlite.list"),
    "rsyslog-gnutls": Debian("/usr/lib/*/rsyslog/lmnsd_gtls.so"),
    "samba": Debian("/usr/sbin/smbd"),
    "slapd": Debian("/usr/sbin/slapd"),
    "strace": Debian("/usr/bin/strace"),
    "systemd": Debian("/usr/bin/systemd-analyze"),
    "tinyproxy": Debian("/usr/bin/tinyproxy"),
    "vsftpd": Debian("/usr/sbin/vsftpd"),
    "wordpress": Debian("/usr/share/wordpress/wp-settings.php"),
    "actionlint": Conda("actionlint", "actionlint"),
    "etcd": Conda("etcd", "etcd"),
    "helm": Conda("kubernetes-helm", "helm"),
    "kube-apiserver": Conda("kubernetes-server", "kube-apiserver"),
    "kubectl": Conda("kubernetes-client", "kubectl"),
    "seaweedfs": Conda("seaweedfs", "weed"),
    "vault": Conda("vault", "vault"),
    # pyas2lib cannot load an OpenSSL with two digits in its patch version, such as Debian's.
    "openssl": Conda("openssl=3.6.5", "openssl", "openssl"),
    "pyas2lib": Pypi("pyas2lib", "1.4.4"),
    "gssapi": Pypi("gssapi", "1.12.0"),
    "krb5": Pypi("krb5", "0.10.0"),
    "mock-edi": Pypi("mock-edi", "0.9.0"),
    "tryton": Pypi("trytond-sale", "8.2.0"),
    "odoo": Odoo(Unstable("odoo", ("odoo-19",)), _ODOO_LIBRARIES),
    # WooCommerce needs a newer WordPress than Debian's stable suite has.
    "wordpress-newest": Unstable("wordpress", ("wordpress", "libphp-phpmailer", "php-getid3")),
    "chdb": Pypi("chdb", "4.6.0"),
    "trino": Conda("trino-server=434", "java", "trino"),  # for its Java Iceberg 1.4.2
    "azurite": Npm("azurite", ("azurite@3.37.0",)),
    # These three run Microsoft's T-SQL parser, which mssql-cli contains.
    "mssql-cli": Wheel("mssql-cli", "1.0.0"),
    "dotnet": Conda("dotnet-runtime", "../lib/dotnet/dotnet", "dotnet"),
    "pythonnet": Pypi("pythonnet", "3.2.1"),
    "pyx12": Pypi("pyx12", "4.0.0"),
    "gnupg-2.5": Conda("gnupg>=2.5", "gpg", "gnupg"),
    "mysql": Conda("mysql-server=9", "mysqld", "mysql"),
    "postgresql-newest": Conda("postgresql>=17", "initdb", "postgresql", refuses_root=True),
    "rabbitmq": Conda("rabbitmq-server>=4", "rabbitmq-server", "rabbitmq"),
    "tap-jsonl": Singer("tap-jsonl", "tap-jsonl==0.3.1", "0.53.7"),
    "tap-postgres": Singer("tap-postgres", "meltanolabs-tap-postgres==0.10.0", "0.54.9"),
    "tap-rest-api-msdk": Singer(
        "tap-rest-api-msdk", "tap-rest-api-msdk==1.4.2", "0.40.0", ("setuptools==80.9.0",)
    ),
    "target-csv": Singer("target-csv", "meltanolabs-target-csv==0.5.0", "0.54.9"),
    "target-postgres": Singer("target-postgres", "meltanolabs-target-postgres==0.8.1", "0.54.9"),
    "medplum": Npm(
        "applications",
        (
            "@medplum/core@5.2.13",
            "@medplum/definitions@5.2.13",
            "@medplum/fhir-router@5.2.13",
            "@medplum/hl7@5.0.10",
        ),
    ),
    "node-soap": Npm("applications", ("soap@1.14.0",)),
    "oidc-provider": Npm("oidc-provider", ("oidc-provider@9.16.1",)),
    "prism": Npm("applications", ("@stoplight/prism-cli@5.16.0",)),
}
_ON_REQUEST: Final = (
    "azurite",
    "chdb",
    "trino",
    *("redmine", "redmine-sqlite"),
    "odoo",
    *("wordpress", "wordpress-newest", "php-cli", "php-mysql"),
    *("gssapi", "krb5", "krb5-admin-server", "krb5-kdc", "libkrb5-dev"),
)
"""Large programs that only a soak test, a `check_*.py` file or a pattern needs, and Kerberos."""


def install(
    names: Iterable[str], *, system: bool = False, servers: Path = ROOT / ".servers"
) -> None:
    """Install the missing servers. Raise `InstallError` with a remedy for each one that is left."""
    packages: list[str] = []
    problems: list[str] = []
    for name in names:
        server = SERVERS[name]
        if server.is_installed(servers):
            continue
        if isinstance(server, Debian):
            packages.append(name)
            continue
        sys.stderr.write(f"installing {name} into {servers.name} (once)\n")
        try:
            server.install(servers)
        except InstallError as error:
            problems.append(str(error))
    if packages and system:
        try:
            _run([str(ROOT / ".ci" / "apt-install"), *packages])
        except InstallError as error:
            problems.append(str(error))
    elif packages:
        problems.append(
            "system packages are missing. On Debian or Ubuntu, install them with:\n"
            f"  sudo apt-get update && sudo apt-get install {' '.join(packages)}"
        )
    if problems:
        raise InstallError("\n".join(dict.fromkeys(problems)))


def _run(command: list[str], *, first_on_path: Path | None = None) -> None:
    environ = dict(os.environ)
    if first_on_path is not None:
        environ["PATH"] = f"{first_on_path}{os.pathsep}{environ['PATH']}"
    if code := subprocess.run(command, env=environ, check=False).returncode:
        raise InstallError(
            f"this command failed with exit code {code}; fix the cause that it printed:\n"
            f"  {shlex.join(command)}"
        )


def main() -> int:
    """Return 0 if everything is installed, and 2 otherwise."""
    parser = argparse.ArgumentParser(
        prog="./dev servers", description=__doc__, epilog=f"Names: {', '.join(sorted(SERVERS))}."
    )
    parser.add_argument(
        "names", nargs="*", metavar="NAME", help="what to install (default: what CI needs)"
    )
    parser.add_argument("--system", action="store_true", help="also install Debian packages")
    arguments = parser.parse_args()
    if unknown := sorted(set(arguments.names) - set(SERVERS)):
        parser.error(f"unknown name {unknown[0]!r}; choose from {', '.join(sorted(SERVERS))}")
    try:
        install(
            arguments.names or [name for name in SERVERS if name not in _ON_REQUEST],
            system=arguments.system,
        )
    except InstallError as error:
        sys.stderr.write(f"servers: {error}\n")
        return 2
    return 0


if __name__ == "__main__":
    sys.exit(main())
