"""The jobs that read or write many files, or files other than CSV."""

from collections import defaultdict
from contextlib import closing
from decimal import Decimal
from operator import itemgetter
from typing import Final

import openpyxl
import xlsxwriter
from lxml import etree

from tests.bench.loads.business.job import Job, pick, read_csv, write_csv
from tests.bench.loads.reference import Row

_FILE_ROWS: Final = 100
_STATEMENT_ROWS: Final = 40
_MONTHS: Final = tuple(f"2027-{month:02}" for month in range(1, 13))


class SmallFiles(Job):
    """Load files of 100 rows, then archive them all."""

    async def prepare(self, sales: list[Row]) -> None:
        for at in range(0, len(sales), _FILE_ROWS):
            write_csv(self.source.with_stem(f"{at:09}"), sales[at : at + _FILE_ROWS])

    async def script(self) -> None:
        for path in sorted(self.targets.input.glob("*.csv")):
            await self.upsert("sales", read_csv(path))
            path.rename(self.targets.output / path.name)


class SmallFilesLoop(SmallFiles):
    """Load and archive files of 100 rows one at a time, in a `foreach`."""


class CustomerStatements(Job):
    """Write a file of 40 rows per customer, with a running balance."""

    async def prepare(self, sales: list[Row]) -> None:
        customers = max(1, len(sales) // _STATEMENT_ROWS)
        write_csv(self.source, [row | {"customer": at % customers} for at, row in enumerate(sales)])

    async def script(self) -> None:
        statements: dict[str, list[Row]] = defaultdict(list)
        for row in sorted(read_csv(self.source), key=itemgetter("day")):
            lines = statements[row["customer"]]
            balance = Decimal(row["total"]) + (lines[-1]["balance"] if lines else 0)
            lines.append(pick(row, "day", "id", "total") | {"balance": balance})
        for customer, lines in statements.items():
            write_csv(self.targets.output / f"{customer}.csv", lines)


class WorkbookUnpivot(Job):
    """Turn each cell of a workbook's 12 month columns into a row."""

    async def prepare(self, sales: list[Row]) -> None:
        with xlsxwriter.Workbook(self.targets.input / "plan.xlsx") as book:
            sheet = book.add_worksheet()
            sheet.write_row(0, 0, ("article", *_MONTHS))
            for article in range(1, len(sales) // 12 + 1):
                year = sales[(article - 1) * 12 : article * 12]
                sheet.write_row(article, 0, (article, *(int(row["pieces"]) for row in year)))

    async def script(self) -> None:
        with closing(
            openpyxl.load_workbook(self.targets.input / "plan.xlsx", read_only=True)
        ) as book:
            (_, *months), *lines = book.active.values
        rows = [
            {"id": article, "month": f"{month}-01", "pieces": pieces}
            for article, *cells in lines
            for month, pieces in zip(months, cells, strict=True)
        ]
        await self.upsert("plan", rows, "id, month")


class BankFile(Job):
    """Load a fixed-width bank file with two record types."""

    async def prepare(self, sales: list[Row]) -> None:
        entries = "".join(
            f"D{row['id']:0>10}{row['day']}{row['buyer']:30}{row['total'].replace('.', ''):0>12}"
            f"{'C' if at % 3 else 'D'}\n"
            for at, row in enumerate(sales)
        )
        (self.targets.input / "bank.txt").write_text(f"H0532013000\n{entries}", encoding="utf-8")

    async def script(self) -> None:
        rows = [
            {
                "id": line[1:11],
                "day": line[11:21],
                "buyer": line[21:51].rstrip(),
                "total": Decimal(line[51:63]) / (-100 if line[63] == "D" else 100),
            }
            for line in (self.targets.input / "bank.txt").read_text(encoding="utf-8").splitlines()
            if line[0] == "D"
        ]
        await self.upsert("sales", rows)


class XmlStatement(Job):
    """Load the entries of an XML bank statement."""

    async def prepare(self, sales: list[Row]) -> None:
        entries = "".join(
            f"<Ntry><NtryRef>{row['id']}</NtryRef><Amt Ccy='EUR'>{row['total']}</Amt>"
            f"<CdtDbtInd>{'CRDT' if at % 3 else 'DBIT'}</CdtDbtInd>"
            f"<BookgDt><Dt>{row['day']}</Dt></BookgDt><Dbtr><Nm>{row['buyer']}</Nm></Dbtr></Ntry>\n"
            for at, row in enumerate(sales)
        )
        content = f"<Document><Stmt><Id>1</Id>{entries}</Stmt></Document>"
        (self.targets.input / "statement.xml").write_text(content, encoding="utf-8")

    async def script(self) -> None:
        rows = []
        for _, entry in etree.iterparse(self.targets.input / "statement.xml", tag="Ntry"):
            amount, sign = entry.find("Amt"), "-" if entry.findtext("CdtDbtInd") == "DBIT" else ""
            rows.append(
                {
                    "id": entry.findtext("NtryRef"),
                    "day": entry.findtext("BookgDt/Dt"),
                    "buyer": entry.findtext("Dbtr/Nm"),
                    "remark": amount.get("Ccy"),
                    "total": sign + amount.text,
                }
            )
            entry.clear()
        await self.upsert("sales", rows)


class PaymentXml(Job):
    """Write an XML payment file."""

    async def script(self) -> None:
        root, add = etree.Element("Document"), etree.SubElement
        for row in read_csv(self.source):
            payment = add(root, "CdtTrfTxInf")
            add(payment, "Amt", Ccy="EUR").text = row["total"]
            creditor = add(payment, "Cdtr")
            add(creditor, "Ctry").text = row["country"]
            add(creditor, "Nm").text = row["buyer"]
            add(add(payment, "PmtId"), "EndToEndId").text = row["id"]
        etree.ElementTree(root).write(self.targets.output / "payments.xml", encoding="utf-8")
