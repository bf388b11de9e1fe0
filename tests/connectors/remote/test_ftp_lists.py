"""Parse the directory listings of FTP servers that do not support MLSD."""

import pytest

from molecule.connectors.remote.ftp_listing import parse_listing

LINES = {
    "-rw-r--r--   1 u g 4 Feb 29 2024 a b.csv": ("a b.csv", True),
    "-rw-r--r--.  1 root     root        77 Jan  1 10:00 selinux.csv": ("selinux.csv", True),
    "-rw-rw-r--+  1 u domain users 4 Jan 11 10:00 acl.csv": ("acl.csv", True),
    "-rwsr-xr-t 1 ftp ftp 12345678901 Mar  1  2026 ./5 Jan 10:00 x": ("5 Jan 10:00 x", True),
    "-rw-r--r--   1 u 4 M\u00e4r  1 10:00 no-group.csv": ("no-group.csv", True),
    "-rw-r--r--   1 u g 4 1. Dez 10:00 german.csv": ("german.csv", True),
    "-rw-r--r--   1 u g 4 2026-03-01 10:00 iso.csv": ("iso.csv", True),
    "drwxr-xr-x   2 u g 4096 Jan  1 10:00 in": ("in", False),
    "lrwxrwxrwx   1 u g 4 Jan  1 10:00 x -> a.csv": ("x", False),
    "02-25-26  04:10PM                 1234 a 1 b.csv": ("a 1 b.csv", True),
    "02-25-2026  16:10            1,234,567 a.csv": ("a.csv", True),
    "02-25-26  04:10PM       <DIR>          in": ("in", False),
}


@pytest.mark.parametrize(("line", "entry"), LINES.items())
def test_a_line_of_one_server_or_another(line: str, entry: tuple[str, bool]) -> None:
    assert parse_listing(["total 42\r\n", f"{line}\r\n", "\r\n"]) == [entry]


def test_an_unrecognized_listing_is_an_error_and_not_an_empty_folder() -> None:
    odd = "QSYS  77824 02/23/26 15:09:55 *STMF a.csv"
    with pytest.raises(OSError, match="format is not recognized: 'QSYS"):
        parse_listing(["total 1\r\n", odd])
    assert parse_listing(["total 0\r\n"]) == parse_listing([]) == []
    assert parse_listing([odd, next(iter(LINES))]) == [("a b.csv", True)]
