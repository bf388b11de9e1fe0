"""The `salesforce.bulk` operation, which writes a list of records with a Bulk API 2.0 job.

The first request creates a job and uploads the records. Salesforce ingests nothing until the job is
closed, so a repeat of that request only leaves an unused job behind. Each later request reads the
job's state and takes the next action.

Invariant: a job is closed only after its id is committed, so a failover never starts a second job
that ingests.
"""

import asyncio
import re
from typing import Any, Final

from molecule import sdk
from molecule.connectors.salesforce import bulk_csv, soql
from molecule.connectors.salesforce.client import ERRORS, MAINTENANCE, Salesforce
from molecule.connectors.salesforce.records import OBJECT, require_field, require_id
from molecule.sdk.http import unexpected_response
from molecule.sdk.record_batches import RecordReader, split_invalid

_RECORDS_MAX: Final = 100_000
_JOB_ID: Final = re.compile(r"[A-Za-z0-9]{15,18}")
_ERROR_CODE: Final = re.compile(r"[A-Z_]+(?=:)")
_SETUP_HINT: Final = "see Bulk Data Load Jobs in Salesforce Setup"
_Result = tuple[dict[str, str | None], str]
"""A record that was not written, and its error."""
_EXAMPLE: Final = {"Number__c": "C-7"}


@sdk.operation(
    "salesforce.bulk",
    sdk.Spec(
        title="Load records in bulk",
        summary="Upsert, update or delete a large list of records with a Bulk API 2.0 job.",
        fields={
            "object": OBJECT,
            "action": sdk.Field.choice(
                "`update` and `delete` find records by `Id`.",
                ("upsert", "update", "delete"),
                default="upsert",
            ),
            "external_id": sdk.Field.text(
                "For `upsert`: the external id field that identifies a record.", required=False
            ),
            "every": sdk.Field.duration(
                "Interval between checks of the job's state.", default="10s"
            ),
            "wait_max": sdk.Field.duration("Longest time to wait for the job.", default="1d"),
        },
        effect=None,
        connection=True,
        errors=(
            f"{ERRORS} `job_failed` (permanent): Salesforce failed or aborted the job. `wait_max` "
            "(limit): the job is still running. `results_incomplete` (permanent): Salesforce does "
            "not list all the records that it did not write. Rejected and unprocessed records "
            "become dead letters."
        ),
        across_failover="The next node continues the same job, so its records are ingested once.",
        example=sdk.Example(
            config=(
                "{type: salesforce.bulk, connection: crm, object: Account, external_id: Number__c}"
            ),
            given=([_EXAMPLE],),
            gives=(
                (
                    "bulk upsert Account",
                    {
                        "is_list": True,
                        "entries": [{"position": 0, "input": _EXAMPLE, "record": _EXAMPLE}],
                    },
                ),
            ),
        ),
    ),
)
class SalesforceBulk(sdk.Capabilities, standard=True):
    """Runs one job for each document. The result is `{job, written, failed}`."""

    effect = sdk.Effect.IDEMPOTENT
    default_output = "keep"

    def __init__(self, config: sdk.Config) -> None:
        self._object = soql.check_name(config.text("object"), "object")
        self._action = config.text("action")
        kind = sdk.WriteKind.DELETE if self._action == "delete" else sdk.WriteKind.OVERWRITE
        is_update = self._action in ("update", "upsert")
        self.writes = sdk.Writes(kind, (self._object.lower(),), by_row=True)
        self._external_id = config.optional_text("external_id")
        if (self._action == "upsert") != bool(self._external_id):
            raise sdk.InvalidConfig(
                "external_id: is required for `upsert`, and not allowed otherwise"
            )
        if self._external_id:
            soql.check_name(self._external_id, "external_id")
        self._every_ms = config.duration_ms("every")
        self._wait_ms_max = config.duration_ms("wait_max")
        if self._every_ms <= 0:
            raise sdk.InvalidConfig("every: must be greater than 0")
        self._reader = RecordReader(config, self._row, records_max=_RECORDS_MAX, updates=is_update)

    def _row(self, record: dict[str, Any]) -> dict[str, str]:
        if self._external_id:
            require_field(record, self._external_id)
        else:
            id_ = require_id(record)
            record = {"Id": id_} if self._action == "delete" else record
        return bulk_csv.to_row(record)

    def prepare(self, document: sdk.Document, context: sdk.StepContext) -> sdk.Request:
        """Convert the records to rows."""
        return self._reader.request(f"bulk {self._action} {self._object}", document, context)

    async def perform(
        self, client: Salesforce, request: sdk.Request, call: sdk.CallContext
    ) -> sdk.Reply:
        """Upload the records, or close, check or finish the job."""
        if "job" not in request.body:
            return await self._upload(client, request, call)
        if "error" in request.body:
            raise sdk.refused(*request.body["error"])
        job, waited_ms = request.body["job"], request.body["waited_ms"]
        path = f"{client.root}/jobs/ingest/{job}"
        info = await (await client.request("GET", path, call)).json()
        state = info.get("state")
        if state in ("JobComplete", "Failed", "Aborted"):
            may_wait = waited_ms <= self._wait_ms_max
            return await _finish(client, request, info, call, self._every_ms if may_wait else 0)
        if waited_ms > self._wait_ms_max:
            message = f"bulk job {job} is still {state} after wait_max; it continues in Salesforce"
            raise sdk.refused(message, "wait_max", sdk.ErrorClass.LIMIT)
        if state == "Open":
            await _close(client, path, call)
        following = sdk.Request(
            request.target, request.body | {"waited_ms": waited_ms + self._every_ms}
        )
        return sdk.Reply(
            (), f"job {job}: {state}", next_request=following, next_delay_ms=self._every_ms
        )

    async def _upload(
        self, client: Salesforce, request: sdk.Request, call: sdk.CallContext
    ) -> sdk.Reply:
        entries, invalid = split_invalid(request)
        receipt = sdk.Receipt(len(invalid), 0) if invalid else None
        if not entries:
            result = {"job": None, "written": 0, "failed": len(invalid)}
            return sdk.Reply(
                (result,), "no records to upload", failed_records=tuple(invalid), receipt=receipt
            )
        content = await asyncio.to_thread(bulk_csv.encode, [each["record"] for each in entries])
        settings = {"object": self._object, "operation": self._action, "lineEnding": "LF"}
        if self._external_id:
            settings["externalIdFieldName"] = self._external_id
        jobs = f"{client.root}/jobs/ingest"
        job = (await (await client.request("POST", jobs, call, settings)).json()).get("id")
        if not _JOB_ID.fullmatch(str(job)):
            raise unexpected_response()
        # A job accepts one upload, so a retry starts again with a new job.
        headers = {"Content-Type": "text/csv"}
        await client.request("PUT", f"{jobs}/{job}/batches", call, content, headers)
        progress = {"job": job, "waited_ms": 0, "invalid": len(invalid), "uploaded": len(entries)}
        progress |= request.body.get("earlier", {})
        return sdk.Reply(
            detail=f"job {job}: uploaded {len(entries)} records",
            next_request=sdk.Request(f"{request.target}: job {job}", progress),
            failed_records=tuple(invalid),
            commit_first=True,
            receipt=receipt,
        )


async def _finish(
    client: Salesforce,
    request: sdk.Request,
    info: dict[str, Any],
    call: sdk.CallContext,
    again_ms: int,
) -> sdk.Reply:
    """Report the records that an ended job did not write, and check them against its counts.

    Records that maintenance has kept out go into a new job after `again_ms`, unless that is 0.
    """
    job, invalid, uploaded = (request.body[name] for name in ("job", "invalid", "uploaded"))
    is_complete = info["state"] == "JobComplete"
    processed = min(uploaded, info.get("numberRecordsProcessed", uploaded if is_complete else 0))
    rejections = info.get("numberRecordsFailed") or 0
    reason = info.get("errorMessage") or _SETUP_HINT
    stopped = f"bulk job {job} is {info['state']} after {processed} records: {reason}"
    is_interrupted = bool(again_ms) and MAINTENANCE in reason
    if not (is_complete or processed or is_interrupted):
        raise sdk.refused(stopped, "job_failed")
    rejected = await _results(client, job, "failedResults", call) if rejections else []
    skipped = (
        await _results(client, job, "unprocessedrecords", call) if processed < uploaded else []
    )
    # The results have no row numbers, so they are numbered after the input's positions.
    first = request.body.get("first_position", invalid + uploaded)
    kept_out = [record for record, error in rejected if again_ms and error.startswith(MAINTENANCE)]
    is_listed = len(rejected) + len(skipped) == rejections + uploaded - processed
    if is_listed and ((is_interrupted and (kept_out or skipped)) or (kept_out and is_complete)):
        final = _failures([one for one in rejected if not one[1].startswith(MAINTENANCE)], first)
        return _start_again(request, kept_out + [one for one, _ in skipped], final, again_ms)
    failed = _failures(rejected, first)
    if skipped:
        # One dead letter holds them all, because an execution may have only so many.
        records = [record for record, _ in skipped]
        message = f"bulk job {job} did not process these {len(records)} records"
        failed.append(sdk.FailedRecord(first + len(failed), records, "unprocessed", message))
    listed = len(rejected) + len(skipped)
    unwritten = max(listed, min(uploaded, rejections + uploaded - processed))
    written = uploaded - unwritten
    detail = f"job {job}: {written} written, {invalid + unwritten} failed"
    # The unprocessed records share one dead letter, which accounts for only one of them.
    has_count = "numberRecordsProcessed" in info
    receipt = sdk.Receipt(uploaded, written, listed - len(failed)) if has_count else None
    if is_complete and listed == unwritten:
        written += request.body.get("written", 0)
        result = {"job": job, "written": written, "failed": invalid + unwritten}
        return sdk.Reply((result,), detail, failed_records=tuple(failed), receipt=receipt)
    outcome = f"{written} of {uploaded} records were written, and {listed} are in dead letters"
    if listed < unwritten:
        outcome += (
            f"; Salesforce did not list the other {unwritten - listed} within response_bytes_max, "
            "so run the step again"
        )
    error = [f"{stopped}; {outcome}", "job_failed"]
    if is_complete:
        error = [f"bulk job {job}: {outcome} or {_SETUP_HINT}", "results_incomplete"]
    # An error cannot carry dead letters, so the next request raises it.
    following = sdk.Request(request.target, request.body | {"error": error})
    return sdk.Reply(
        (),
        detail,
        next_request=following,
        failed_records=tuple(failed),
        commit_first=True,
        receipt=receipt,
    )


def _start_again(
    request: sdk.Request, records: list[Any], failed: list[sdk.FailedRecord], delay_ms: int
) -> sdk.Reply:
    """Return the reply that uploads these records again. That upload waits as in an outage."""
    body = request.body
    written = body["uploaded"] - len(records) - len(failed)
    earlier = {
        "waited_ms": body["waited_ms"] + delay_ms,
        "invalid": body["invalid"] + len(failed),
        "written": body.get("written", 0) + written,
        "first_position": body.get("first_position", body["invalid"] + body["uploaded"])
        + len(failed),
    }
    entries = [{"record": bulk_csv.to_row(record)} for record in records]
    target = request.target.partition(": job")[0]
    return sdk.Reply(
        detail=f"job {body['job']}: {len(records)} records wait for the end of maintenance",
        next_request=sdk.Request(target, {"is_list": True, "entries": entries, "earlier": earlier}),
        next_delay_ms=delay_ms,
        failed_records=tuple(failed),
        commit_first=True,
        receipt=sdk.Receipt(written + len(failed), written),
    )


async def _results(client: Salesforce, job: str, kind: str, call: sdk.CallContext) -> list[_Result]:
    path = f"{client.root}/jobs/ingest/{job}/{kind}"
    try:
        response = await client.request("GET", path, call, headers={"Accept": "text/csv"})
    except sdk.StepError as error:
        if error.error_code != "response_bytes_max":
            raise
        return []  # The caller reports the job's outcome and the number of missing records.
    return await asyncio.to_thread(list, bulk_csv.read_failures(response.content))


async def _close(client: Salesforce, path: str, call: sdk.CallContext) -> None:
    try:
        await client.request("PATCH", path, call, {"state": "UploadComplete"})
    except sdk.StepError as error:
        # An earlier attempt's request may have arrived since the state was read.
        if error.error_code != "INVALIDJOBSTATE":
            raise


def _failures(results: list[_Result], first_position: int) -> list[sdk.FailedRecord]:
    failed = []
    for position, (record, error) in enumerate(results, first_position):
        code = _ERROR_CODE.match(error)
        failed.append(sdk.FailedRecord(position, record, code[0] if code else "rejected", error))
    return failed
