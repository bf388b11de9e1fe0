"""Serve the REST API, listeners and health probes in the gateway process.

This is layer 6. Start with `application.py`, which assembles the app, then read
`routes/executions.py` and `http/submissions.py`. The models in `schemas/` describe the node
process's response for each resource. The main ones are:

    Read   health        Readiness           Read   executions    ExecutionPage
           metrics       {"text": …}                execution     Execution
           cluster       ClusterShape               timeline      TimelinePage
           nodes         NodePage                   deadletters   DeadLetterPage
           node          NodeShape                  deadletter    DeadLetter
           processes     ProcessPage         Act    apply         Applied
           process       ProcessShape               cancel        Execution
                                                    resolve       Execution

Read queries reach the node process as strings: `since` and `until` in milliseconds, `state` in
upper case and comma-separated, `limit` at most `page_size_max`, and business keys as `track.NAME`.
`fresh` is a separate request field.
"""
