"""Explain the error codes of steps, executions and dead letters, with a recommended action.

A `raise` step or a custom component may use codes that are not listed here.

Invariant: every code used in Molecule's own source is listed. `tests/tidy/test_failure_codes.py`
checks this.
"""

from collections.abc import Mapping
from typing import Final

_RETRY: Final = (
    "the step's `retry` setting repeats it; if the error persists, check the target system"
)
_FIX_DOCUMENT: Final = (
    "fix the document or the process, then use `molecule repair`, which repeats no finished write"
)
_RAISE_LIMIT: Final = "reduce the size of the work, or raise the limit named in the message"
_FIX_HL7: Final = (
    "read the receiver's reason in the message, fix the cause, then resubmit the document"
)

EXPLANATIONS: Final[Mapping[str, tuple[str, str]]] = {
    # Error classes, used when a step gives no more specific code
    "transient.definite": ("the request had no effect and may succeed later", _RETRY),
    "transient.unknown": (
        "the request may have taken effect, but no response confirmed it",
        "check the target system; add `verify` so that the process can check by itself",
    ),
    "permanent": (
        ("the target system or the process rejected the request; it will fail again if unchanged"),
        "correct the setting or the name that the message gives, then retry",
    ),
    "data": (
        "the step cannot process this document; the message identifies the problem",
        _FIX_DOCUMENT,
    ),
    "limit": ("a limit was reached; the message names it", _RAISE_LIMIT),
    "crash": (
        "the workers that ran the execution crashed repeatedly",
        ("run `molecule why EXECUTION` to see the evidence, then release or fail the execution"),
    ),
    "raised": (
        "a `raise` step in the process raised this error",
        "read the message, which the process defines",
    ),
    # Control flow and engine
    "assert": ("the document does not satisfy the condition of an `assert` step", _FIX_DOCUMENT),
    "invalid": ("the document does not match the schema of a `validate` step", _FIX_DOCUMENT),
    "not_written": (
        "a message was left out of its batch's write, because an earlier step gave it two results",
        "redrive the dead letter",
    ),
    "invalid_xml": (
        "the input of `xml.validate` is malformed, uses entities or does not match the XSD",
        _FIX_DOCUMENT,
    ),
    "edi_invalid": (
        "a trading partner's interchange, or a part of it, is malformed and was rejected",
        "ask the partner to resend the messages, or allow the defect in `tolerate` or `overrides`",
    ),
    "edi_unknown_partner": (
        "the sender or receiver of an interchange differs from the partner file",
        "correct the IDs and qualifiers in the partner file, then redrive the dead letter",
    ),
    "edi_rejected": (
        "a trading partner's acknowledgement rejects messages that were sent to it",
        "fix the errors that the message quotes, then send those messages again",
    ),
    "edi_unmatched": (
        "an acknowledgement matches no recorded exchange in control number, type and count",
        "check whether the exchange was dismissed, or another system sends under the same ID",
    ),
    "schema": (
        "the input that a trigger received does not match the trigger's schema",
        "fix the input at the sender",
    ),
    "answer": (
        "a `respond` step produced an invalid HTTP response",
        "correct the status, the headers or the body of that step",
    ),
    "invalid_response": (
        "the response does not fit the `result` or `responses` that the listener declares",
        "correct the process or the schema; the caller got a 502",
    ),
    "output": (
        "a step produced output that cannot be used the way the process specifies",
        "change the step's `output`, or give it a document of the form that the message asks for",
    ),
    "result_unused": (
        "a write has succeeded, but its result cannot reach the later steps that need it",
        "set the step's `output`, and redrive the dead letter, which does not repeat the write",
    ),
    "await_timeout": (
        "no signal arrived within the `timeout` of an `await` step",
        "send the signal earlier, increase the timeout, or catch this code",
    ),
    "approval_timeout": (
        "no decision was made within the `timeout` of an `approval` step",
        ("decide earlier, increase the timeout, or set a default decision with `on_timeout`"),
    ),
    "changes_rejected": (
        "an approver rejected the changes of a `diff` step, which exceeded its limit",
        "correct the source, and run the process again",
    ),
    "row_changed": (
        "after a wait or an outage, or before a mark, a new read did not return the row unchanged",
        "discard the dead letter if the source is right, or use `molecule repair --rows stored`",
    ),
    "result_purged": (
        "a `dispatch` step waited for an execution whose result has been purged",
        "retain documents for longer, or let the waiting execution resume sooner",
    ),
    "cancelled": (
        (
            "the execution was cancelled after compensating its steps, or an execution that "
            "it waited for was cancelled"
        ),
        "no action is needed; the cancellation was requested",
    ),
    "empty": (
        "a step with `when_empty: fail` received no documents or found nothing",
        "check the previous step; catch this code if an empty result is expected",
    ),
    "incomplete": (
        "`diff` or a table's replacement would have treated a failed or unseen document as removed",
        "fix the failure and run the execution again",
    ),
    "unfit_row": (
        "a warehouse table cannot hold a value of this row",
        "correct the row at its source, or change the type of the column that the message names",
    ),
    "table_mismatch": (
        "a warehouse table is missing, or its columns or key do not match the step",
        "change the table, or the field of the step that the message names",
    ),
    "outdated_rows": (
        "a replicated table may already have newer rows than this execution",
        "correct the row at its source, or reload the table",
    ),
    "source_changed": (
        "a load ran again on a changed source, and cannot tell which rows it has delivered",
        (
            "restore the source and retry, or remove the delivered rows from the target and start "
            "a new execution; an `effect_key` on the write prevents this in future"
        ),
    ),
    "unlisted_process": (
        "the `by` of a `call` step named a process that is not in its `processes`",
        "add the process to the list, or skip such documents with `when`",
    ),
    "process.stopped": (
        "a `stop` step ended a called process, which is not a failure of the execution",
        "remove `what: process` from that step if the process should continue",
    ),
    "repeat_max": (
        "a `repeat` step did not finish within `max` iterations",
        "increase `max` or `delay`, or catch this code",
    ),
    "repeat_timeout": (
        "a `repeat` step did not finish within its `timeout`",
        "increase the timeout, or catch this code",
    ),
    "undo": ("the execution has more effects to compensate than can be tracked", _RAISE_LIMIT),
    "awaited": ("the execution would wait for more signals at once than is allowed", _RAISE_LIMIT),
    "dead_letters": ("the execution produced more dead letters than is allowed", _RAISE_LIMIT),
    "max_failed": (
        "more documents failed than the process's `max_failed` allows",
        "inspect the execution's dead letters; each has its own error",
    ),
    "missing_field": (
        "no record of a load has a field that the process reads",
        "use the field's new name, or list the field in `options.optional_fields`",
    ),
    "not_kept": (
        "a step reads `$parent`, a variable or a cache that a dead letter or `collect` lacks",
        "retry the original execution, or copy the required values into the document",
    ),
    "cannot_begin": (
        (
            "the execution must start in the middle of its process, at a step that this "
            "version does not have at that position"
        ),
        "retry the execution on the version it ran on before; a new submission repeats its writes",
    ),
    "duplicate_document": (
        "two documents in the same input have the same id",
        "give each document a unique id",
    ),
    "broken_component": (
        (
            "a component raised an unexpected exception or returned a value that violates "
            "its contract"
        ),
        "fix the component; the message and the worker's log have details",
    ),
    "timeout": (
        "the step or the whole execution exceeded its timeout",
        (
            "run `molecule why EXECUTION` to see where the time was spent, then speed that "
            "up or increase the timeout"
        ),
    ),
    "expired": (
        "the execution did not start before the time set by its submitter (`expires`)",
        "resubmit the execution",
    ),
    "failover": (
        "the execution's node was lost, and the process sets `failover: fail`",
        "check what the execution had already done, then resubmit it if needed",
    ),
    "change_may_repeat": (
        "an execution that did not complete may have sent this record already",
        (
            "check the target, then run `molecule repair` with `--skip STEP` if it has the record, "
            "or else with `--repeat`"
        ),
    ),
    "change_reverted": (
        "the source has taken back a change from `diff` that a `once` step had already sent",
        "correct the target, then discard the dead letter",
    ),
    "first_result_not_kept": (
        "the record's request was already sent, and its response was erased or not stored",
        "check that the later targets have the record, then dismiss the failure",
    ),
    "result_unknown": (
        "a step needed the response of an effect that was confirmed without one",
        "supply the response as the error describes, then redrive the dead letter",
    ),
    "request_differs": (
        "a different request was already sent for the record's `once_per` key",
        "correct the target and discard the dead letter, or send it again with `--repeat`",
    ),
    "given_up": (
        "an operator marked the execution as failed",
        "no action is needed; an operator made this decision",
    ),
    "imported": (
        "a replaced primary accepted the execution, and left its work undelivered",
        "run `molecule repair`",
    ),
    "in_doubt": (
        "it is unknown whether an effect happened",
        "check the target system, then run `molecule execution resolve`",
    ),
    "in_doubt_failed": (
        "an operator resolved the execution's in-doubt effects with `fail`",
        "nothing",
    ),
    # Connections
    "open": (
        "the connection could not be opened",
        "check the connection's settings and the target system",
    ),
    "not_open": ("the connection was closed when the step tried to use it", _RETRY),
    "refused": (
        "nothing is listening at the target address",
        "start the target system, or fix the address",
    ),
    "unknown_host": (
        "this node cannot resolve the target's host name",
        "fix the host name or the DNS configuration",
    ),
    "certificate": (
        "the target's certificate is not trusted, or the target does not support TLS",
        ("renew the certificate, or add its certificate authority to the connection's settings"),
    ),
    "no_encryption": (
        "the file server does not offer SMB 3 encryption",
        "enable it on the server, or set `encryption: optional` on the connection",
    ),
    "host_key": (
        "the SSH server's host key does not match `known_hosts`",
        (
            "confirm with the server's operator that the key changed, then update the "
            "connection's settings"
        ),
    ),
    "not_ready": ("the target system reports that it is temporarily unavailable", _RETRY),
    "unreachable": ("the target system could not be reached, or the connection was lost", _RETRY),
    "credential": (
        "the target system rejected the user name, password or token",
        "correct the credential",
    ),
    "vault_unavailable": (
        "Vault is unreachable or sealed, and the worker has not cached the secret or master key",
        "restore or unseal Vault; the step is retried according to its retry policy",
    ),
    "credential_unavailable": (
        "a credential is not set in this environment, or the node cannot decrypt it",
        (
            "follow the message; the fix applies to work that starts afterwards, so retry "
            "the failed executions"
        ),
    ),
    "pool_exhausted": (
        "no pooled connection became free within the timeout",
        "increase the connection's pool size, or reduce concurrency",
    ),
    "breaker": (
        "the connection's circuit breaker is open because too many calls failed",
        (
            "fix the target system; executions wait and resume automatically (`molecule why` "
            "shows when)"
        ),
    ),
    "rate": ("the connection's rate limit is exhausted", "wait, or raise the rate limit"),
    "rate_limited": (
        "a further request of a step got no permit from the connection's rate limit in time",
        "raise the step's `timeout`, or the rate limit",
    ),
    "connection_failed": (
        "the HTTP server could not be reached, or it closed the connection",
        _RETRY,
    ),
    "timed_out": ("the target system did not respond within the step's timeout", _RETRY),
    "binding_refused": (
        "the credential is bound to other destinations, so it was not sent",
        "correct the connection, or ask an administrator to run the command in the message",
    ),
    "outbound_refused": (
        "the environment's grants or allow list do not include the host, port, file or secret",
        "ask an administrator to run the command in the message",
    ),
    "proxy": (
        "the forward proxy could not be reached, or it refused to forward the request",
        "check the connection's `proxy` and `proxy_credential`, or the node's proxy variables",
    ),
    "unreadable_response": (
        "the HTTP server responded, but the response is malformed or its headers are too large",
        "a write may have taken effect; read the error message, and fix the server or its gateway",
    ),
    "redirected": (
        "the HTTP server redirected a write request, and following the redirect failed",
        "the write may have taken effect; add `verify`, or disable following redirects",
    ),
    "smtp_*": (
        ("the mail server rejected a message with this status: 4xx is temporary, 5xx is permanent"),
        "read the error message, which names the recipient or the reason",
    ),
    "mail_bytes": ("an email, or the total of all requested emails, is too large", _RAISE_LIMIT),
    "no_imap": (
        "the connection can only send mail",
        "configure `imap` for the connection in the environment",
    ),
    "no_smtp": (
        "the connection can only read mail",
        "configure `smtp` for the connection in the environment",
    ),
    "http_*": (
        "the HTTP server responded with this status code",
        "read the start of the response body in the error; 429 and 503 are retried",
    ),
    "response_bytes_max": ("the response is larger than the connection allows", _RAISE_LIMIT),
    "pages_max": (
        "the service returned more pages than the step allows, or its pagination never ends",
        _RAISE_LIMIT,
    ),
    "cut_off": ("a download was interrupted, or the data received is unusable", _RETRY),
    "checksum": (
        "the downloaded content does not match the expected checksum",
        "check both the file at its source and the source of the checksum",
    ),
    "page_elsewhere": (
        "the link to the next page points outside the connection's `base_url`",
        (
            "if the link is legitimate, change `next` so that it returns a path within this "
            "connection"
        ),
    ),
    # Cryptographic keys
    "bad_key": (
        "the connection's key is missing or is not usable by this step",
        "correct the secret, or the key encoding in the connection's settings",
    ),
    "bad_signature": (
        (
            "the signature was made with a different key, or the content differs from what "
            "was signed"
        ),
        ("do not trust the document; if it is legitimate, check the key and the signed content"),
    ),
    "not_decrypted": (
        (
            "the content was encrypted with a different key or different associated data, or "
            "was modified"
        ),
        "check the connection's key and the `associated` field",
    ),
    "crashed": (
        "the child process of an OpenPGP step ended without a result",
        "the step's `retry` setting repeats it; if the error persists, check the node's memory",
    ),
    # OData
    "csrf": (
        "the service did not issue a CSRF token, or rejected a new one",
        "follow the message; check that proxies pass on cookies, and that the URL uses https",
    ),
    "not_odata": (
        "the response is not JSON of the connection's OData version",
        "check that `base_url` is the service root and that `version` is right",
    ),
    "not_attempted": (
        "the service stopped at an earlier record of the batch and did not process this one",
        "redrive the dead letter",
    ),
    "key_not_kept": (
        "an upsert created an entity under a key that the service chose instead of the given one",
        "do not resubmit, which creates a duplicate; use `odata.create` with `verify` instead",
    ),
    "no_delta_link": (
        "the service returned no delta link, so the trigger cannot track changes",
        "enable change tracking, or set the trigger's `timestamp` and `key_properties`",
    ),
    "no_progress": (
        "the trigger cannot advance past a page by its timestamp and key properties",
        "check that the service returns, filters and sorts these properties exactly",
    ),
    # Errors with a success status
    "error_in_body": (
        "the response has a success status, but its body reports an error",
        "correct the cause that the server names in `$error.body`",
    ),
    "graphql_error": (
        "a GraphQL response has `errors`",
        "correct the cause that the server names in `$error.body.errors`",
    ),
    "json_rpc_error": (
        "a JSON-RPC response has an `error`",
        "correct the cause that the server names in `$error.body`",
    ),
    "duplicate_id": (
        "different records in a profile's list have the same ID",
        "set the record type's `id` to the field that identifies a record",
    ),
    "wrong_record": (
        "the response to a write shows another record than the one that the step addressed",
        "check the record that the message names, and correct the record type's `id`",
    ),
    "item_refused": (
        "a bulk API refused this item of a request",
        "correct the cause that the message names, and use `molecule repair`",
    ),
    "stale": (
        "the record has changed since the version that the write expects",
        "read the record again, and write with its current version",
    ),
    "unknown_code": (
        "the application has no record with the code that a reference names",
        "add that record in the application, and use `molecule repair`",
    ),
    "ambiguous_code": (
        "the application has several records with this code or business key",
        "merge them or add a field to the code, and use `molecule repair`",
    ),
    "not_stored": (
        "the application accepted a write, but ignored or changed one of its values",
        "correct the value or the user's permissions, or set `check_values: false`",
    ),
    "partly_applied": (
        "the server refused a value or part of a batch, mutation or write, and ran the rest",
        "send only the failed part as a new input, because a repair would repeat the whole request",
    ),
    "partly_created": (
        "the application created the record, but ignored or changed one of its values",
        "correct the record in the application, and use `molecule repair --dismiss`",
    ),
    "partly_refused": (
        "a 2xx response reports an error, but a part of the request may have been written",
        "check the target, and send only what it lacks; for a list, set `item_results` or `atomic`",
    ),
    # Salesforce
    "api_reserve": (
        "the call was not sent because only the reserved share of the API quota is left",
        "wait for the usage to fall, or lower the connection's `api_reserve`",
    ),
    "subquery": (
        "a subquery has more records than one page holds",
        "query the child object separately",
    ),
    "incomplete_list": (
        "the pages of a list repeat, or end although they announce more items",
        "correct the paging setting that the message names, or narrow the query",
    ),
    "incomplete_result": (
        "the server reported that it returned only a part of the result",
        "narrow the search, or correct the parameter that the server names",
    ),
    # HL7 v2 acknowledgements
    "as2_rejected": (
        "the trading partner refused the message in its receipt",
        "compare the AS2 names, certificates and algorithms with the partner's, then retry",
    ),
    "as2_bad_receipt": (
        "the partner's response does not prove that the message arrived unchanged",
        "check `partner_certificate`, and ask the partner whether it has the message",
    ),
    "as2_no_receipt": (
        "no valid asynchronous receipt arrived",
        "check that the partner can reach `receipt_url`, and ask whether it has the message",
    ),
    "as2_duplicate": (
        "the partner already knows the Message-ID, and may have processed the message",
        "ask the partner whether it has the message",
    ),
    "as2_certificate": (
        "an AS2 certificate or key is unreadable, expired or not yet valid",
        "correct the credential of the setting that the message names, then retry",
    ),
    "as2_settings": (
        "the AS2 connection's settings do not allow this use",
        "change the setting that the message names",
    ),
    "hl7_ae": (
        "the receiver reported an error in processing the message (AE)",
        _FIX_HL7,
    ),
    "hl7_ar": (
        "the receiver rejected the message's header or had an internal problem (AR)",
        _FIX_HL7,
    ),
    "hl7_ce": (
        "the receiver could not commit the message (CE)",
        _FIX_HL7,
    ),
    "hl7_cr": (
        "the receiver does not accept the message's type, version or processing ID (CR)",
        _FIX_HL7,
    ),
    # Message brokers
    "unroutable": (
        "no queue is bound for the message, so it would never be delivered",
        (
            "bind a queue, fix `routing_key`, or set `mandatory: false` if dropping the "
            "message is acceptable"
        ),
    ),
    "not_taken": (
        "the broker rejected the message because a queue is full or a quota is exhausted",
        _RETRY,
    ),
    "rejected": (
        "the broker permanently rejected the message or request; the error gives its reason",
        "correct the destination, property or permission that the broker names, then retry",
    ),
    "too_large": ("the message exceeds the broker's size limit", _RAISE_LIMIT),
    "no_stream": (
        "no stream matches the subject, or the stream currently has no leader",
        "create the stream, or retry",
    ),
    "no_topic": (
        "the topic does not exist",
        "create the topic, or retry if the broker creates topics automatically",
    ),
    # Databases
    "statement": (
        "the database rejected the statement",
        "correct the statement, or the object in the database that the message names",
    ),
    "integrity": ("a database constraint was violated", _FIX_DOCUMENT),
    "value": ("a value does not fit its column", _FIX_DOCUMENT),
    "conflict": (
        "the database rolled back the transaction because it conflicted with another one",
        _RETRY,
    ),
    "locked": ("another transaction or program held a lock on the data or file", _RETRY),
    "unavailable": (
        "the database or broker is temporarily unavailable; the message gives the reason",
        _RETRY,
    ),
    "rows_max": ("the query returned more rows than the step allows", _RAISE_LIMIT),
    "batches_max": ("a step read more documents than one list can hold", "read them in parts"),
    "long_list": (
        "the step needs its whole input in memory, and the list is too long for that",
        "shorten the list first, or use only the steps that take long lists",
    ),
    "no_batches": (
        "the target cannot write several documents atomically",
        "nothing: the documents are written one at a time",
    ),
    "repeated_key": (
        "two documents in a transaction's batch replace the same rows",
        "nothing: the batch is divided between them",
    ),
    "record_claimed": (
        "another execution is writing a record that a transaction needs",
        "nothing: the transaction is rolled back and runs again",
    ),
    "spill": (
        "the worker cannot write a long list to its temporary folder",
        "free disk space, or set TMPDIR for the node, then retry the execution",
    ),
    "result_too_large": (
        "a dispatched execution completed, but its result was too large to keep",
        "make that process output less, or set `output: keep` on the `dispatch` step",
    ),
    "effect_expired": (
        "the execution is older than `keep_effects`, so its write may or may not have been done",
        "check the database, and submit the document as a new execution if the write is missing",
    ),
    "partly_written": (
        "the step failed after changing a table that cannot roll back, such as a MyISAM table",
        "check the table's rows, and convert it to InnoDB",
    ),
    "answer_not_kept": (
        (
            "an earlier version of the process already ran this effect under the same key "
            "and did not store the result"
        ),
        "check in the database what the earlier version did, then continue manually",
    ),
    # Files
    "not_found": (
        "the file, queue or exchange does not exist",
        "check the name; for a file, also check that the disk is mounted",
    ),
    "not_allowed": (
        "the user does not have permission to use the file, queue or topic",
        "grant the user the permission",
    ),
    "storage": ("the disk or file system returned an error", "check the disk, then retry"),
    "changed": (
        "the file was modified while it was being read",
        "have the producer write to a temporary name and then rename the file",
    ),
    "exists": (
        "a file with the destination name already exists",
        "check both files, or set `if_exists: replace`",
    ),
    "same_path": (
        "two documents of one step would put different content at the same path",
        "use `combine` first, give each document its own path, or set `on_same_path: overwrite`",
    ),
    "another_disk": (
        "a file cannot be moved to a different file system",
        "write the file to the destination with `file.write`, then delete the original",
    ),
    "files_max": ("the folder contains more files than the step allows", _RAISE_LIMIT),
    "file_bytes_max": ("the file is larger than the step allows", _RAISE_LIMIT),
    "no_sample": (
        "the trigger's source has no readable file to use as a sample",
        "put a matching file into the folder, then load the sample again",
    ),
    "bad_record": (
        "a record in a file cannot be parsed",
        "correct the dead letter and redrive it; a new file must not repeat the delivered rows",
    ),
    "schema_mismatch": (
        "a value does not fit its schema",
        "correct the dead letter and redrive it, or change the mapping or the schema",
    ),
    # Dispatched executions
    "unknown_process": (
        "the process named in a `dispatch` step is not deployed in this environment",
        "apply the process or fix the name, then use `molecule repair`",
    ),
    "waits_for_itself": (
        (
            "waiting would deadlock: the dispatched execution needs a concurrency key that "
            "the waiting execution holds"
        ),
        "remove `wait`, or give the processes different concurrency keys",
    ),
    "overloaded": (
        "the cluster has reached its limit of pending work and is not accepting more",
        _RETRY,
    ),
    "storage_full": ("a disk in the cluster is too full to accept new work", _RETRY),
    "committed_itself": (
        (
            "a stored procedure committed its transaction, so its changes remain although "
            "the step failed"
        ),
        "check what it changed; set `atomic: true` if it undoes its work whenever it fails",
    ),
    "must_commit": (
        "a stored procedure tried to commit where the database does not allow it",
        "call it with `sql.call`, and not from a function or in a `transaction` block",
    ),
    "caught_error": (
        "a SQL Server procedure caught an error, and could not continue its transaction",
        "call it outside a `transaction` block, or start it with SET XACT_ABORT OFF",
    ),
    "discarded": (
        "a trigger, rule or row-level security policy has skipped the row",
        "correct the row or the table, or set `table_rules: trust` if that is intended",
    ),
    "return_status": (
        "a stored procedure returned a status other than 0",
        "look the status up in the procedure's documentation, and fix the document",
    ),
    "native_encryption": (
        "the Oracle server requires Native Network Encryption, which the driver lacks",
        "connect to a TLS (TCPS) listener of the database, with `tls: verify`",
    ),
    "missing_library": (
        "a library required by a format or connection is not installed on the node",
        "install the extra named in the message on every node, then retry",
    ),
    "schema_registry": (
        "the schema registry lacks or rejects the schema, or the connection has no registry",
        "register a compatible schema or correct `subject` or `registry_url`, then retry",
    ),
    "missing_program": (
        "the node lacks the Singer tap or target, or has another version",
        "run `molecule singer install` on every node, then retry",
    ),
    "singer_failed": (
        "a Singer tap or target exited with an error, or was killed",
        "read its log lines in the message, then fix its settings or the system that it calls",
    ),
    "singer_output": (
        "a tap printed no valid Singer message, or a target wrote to its temporary folder",
        "check the program's settings, or install a version that logs only to standard error",
    ),
    "singer_stream": (
        "a selection does not match the tap's catalog, or a target would overwrite its stream",
        "select streams of the catalog, or change the setting that the message names",
    ),
    "singer_timeout": (
        "a Singer tap or target took too long and was stopped",
        "read its log lines in the message; if it is only slow, raise the timeout named there",
    ),
    # Key tables and claims
    "table_conflict": (
        "the row does not satisfy the step's `if` condition because it was changed",
        "read the row again, and decide on its current value",
    ),
    "table_taken": (
        "one of the row's unique keys is already used by another row",
        "correct the key, or remove the other row from the key table",
    ),
    "table_missing": (
        "the row does not exist in the table",
        "add the row to the key table, or correct the key",
    ),
    "under_way": ("the key is claimed by an execution that has not finished", _RETRY),
    "sandbox_lost": (
        "the script's sandbox process exited twice without returning a result",
        _RETRY,
    ),
    # Volatile executions
    "durability": (
        "the execution needed to wait, which a volatile execution cannot do",
        "make the process durable, or remove the wait or the long retry delay",
    ),
    "lost": (
        "a volatile execution was lost after its caller had received the response",
        "resubmit the execution",
    ),
    "internal": (
        "an internal error occurred, which indicates a bug",
        "report the bug and include the node's log",
    ),
    "worker_died": (
        "the worker that ran the trigger exited unexpectedly",
        "the trigger restarts by itself; if the error persists, read the node's log for the cause",
    ),
    # Syncs
    "sync_busy": (
        "another execution or an erasure changed the links of a sync during this run",
        "wait for the next run, which continues from the current links",
    ),
    "sync_link_too_large": (
        "the values of one record are larger than a sync can keep",
        "remove the large field from `fields`, or shorten its value",
    ),
    "invalid_key": (
        "the `key` of a table in a sync does not identify every row",
        "set `key` to columns that are unique and never null",
    ),
    "unknown_field": (
        "a sync reads a field that no record of the application has",
        "check the field's name, and that the connection's user may read the field",
    ),
    "unsynchronized": (
        "some writes of a sync were refused or unanswered, and its other records are written",
        "correct the cause that each refused record of the sync shows; the sync retries them",
    ),
    "not_deployed": (
        "a `sync` step ran outside a deployed process",
        "deploy the process, or use the sync's plan to see what it would write",
    ),
    "interrupted": (
        "a sync was interrupted, or must wait before it sends its next request",
        "the sync continues by itself; if the error persists, check the cause in the message",
    ),
    "standby_unreachable": (
        "protected mode holds back a sync's writes, because the standby has not stored them",
        "run `molecule standby status`, and restore the connection to the standby",
    ),
}

_FAMILIES: Final = (("http_", "http_*"), ("smtp_", "smtp_*"))
_LIMIT_SUFFIXES: Final = ("_max",)


def explain(code: str) -> tuple[str, str] | None:
    """Return the meaning of `code` and the recommended action, or None for a custom code."""
    explanation = EXPLANATIONS.get(code)
    if explanation is not None:
        return explanation
    for prefix, family in _FAMILIES:
        if code.startswith(prefix) and code.removeprefix(prefix).isdigit():
            return EXPLANATIONS[family]
    if code.endswith(_LIMIT_SUFFIXES):
        return f"the limit {code} was reached", _RAISE_LIMIT
    return None


def reason_for_doubt(code: str) -> str:
    """Return why a request that failed with `code` has an unknown outcome, if the code shows it."""
    explanation = explain(code)
    if explanation is None or code == "in_doubt":
        return ""
    return explanation[0].replace("this status code", f"status {code.removeprefix('http_')}")
