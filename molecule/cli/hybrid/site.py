"""The `molecule site` command group. A command's module is imported only when it runs."""

from typing import Final

from cyclopts import App

app = App(name="site", help="Enrol and manage the sites of a hub.")

_COMMANDS: Final = (
    # (command, "module:function or app", help)
    ("add", "enrolment:add", "Add a site to this hub, and print its one-time token."),
    ("connect", "enrolment:connect", "Connect this cluster to a hub as a site."),
    ("disconnect", "enrolment:disconnect", "Disconnect this site. Its processes keep running."),
    ("policy", "policy:app", "Show or change what this site shares with its hub and lets it do."),
    ("label", "enrolment:label", "Set or remove labels of a site."),
    ("withdraw", "enrolment:withdraw", "Withdraw a pause or a resume that waits for a site."),
    ("remove", "enrolment:remove", "Remove a site, and revoke its access at once."),
    ("keys", "link_keys:keys", "Show the public keys for which events are encrypted."),
    ("ca", "link_keys:ca", "Show or rotate this hub's link CA."),
    ("list", "monitoring:list_", "List a hub's sites. On a site, show its link to the hub."),
    ("show", "monitoring:show", "Show a site's link, health, usage and deployments."),
    ("executions", "monitoring:executions", "List the recent executions that sites report."),
    ("alerts", "monitoring:alerts", "List the alerts that are firing at sites."),
    ("usage", "monitoring:usage", "List the execution counts of each process at each site."),
    ("attach", "deployment:attach", "Deploy an environment of this hub to sites."),
    ("detach", "deployment:detach", "Stop deploying an environment to sites."),
    ("rollout", "deployment:rollout", "Show, follow or resume the rollout of an environment."),
    ("start", "deployment:start", "Start the held triggers of a moved process or replaced site."),
    ("forget", "deployment:forget", "Stop showing a dropped site, and optionally pause it."),
    ("differences", "recovery:differences", "Show how sites differ from a restored or new hub."),
    ("adopt", "recovery:adopt", "Make a restored or new hub take what its sites run."),
    ("overwrite", "recovery:overwrite", "Send a restored or new hub's state to its held sites."),
    ("table", "table:app", "Show, edit and test the sites of an environment."),
    ("upgrade", "upgrades:app", "Sign a release, and install it at sites."),
    ("outbox", "outbox:app", "Show or purge the events that wait for other sites."),
)
for _name, _place, _help in _COMMANDS:
    app.command(f"molecule.cli.hybrid.{_place}", name=_name, help=_help)
