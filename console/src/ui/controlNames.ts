/**
 * Reword the server's messages, which name the CLI's commands and flags, for the console's controls.
 *
 * This happens here because errors are stored with their text, and a site may run the last release.
 * A command that has no control in the console stays as it is.
 */

import { capitalize, formatList } from "./format";

export const CONTROLS = {
  repeat: "Allow repeats",
  overwrite: "Allow overwriting",
  dismiss: "Dismiss",
  skip: "Leave out steps",
  from: "Start at",
  rows: "Changed rows",
};

export const ROWS = { current: "Use the source as it is now", stored: "Send the stored rows" };

export const KEEP_GRANTS = "Keep earlier grants";

export type Control = keyof typeof CONTROLS;

const named = (flag: string) => `“${CONTROLS[flag as Control]}”`;
const DISCARD = "“Discard these changes”";

/** The planner capitalizes whichever advice comes first. */
const inSameCase = (next: string) => (match: string) =>
  /^[A-Z]/.test(match) ? capitalize(next) : next;

type Replacement = string | ((match: string, ...groups: string[]) => string);

/** Deployments come first, because `--overwrite` means something else there. */
export const WORDING: [RegExp, Replacement][] = [
  [/(the other changes with) --overwrite/g, `$1 ${DISCARD}`],
  [/`molecule export` (writes them to files, and) --overwrite/g, `“Export” $1 ${DISCARD}`],
  [/choose with --on-conflict mine or theirs, or for each .*/g, "choose a side for each"],
  [/ \((choose with --on-conflict|--remove-needed) [^)]*\)/g, ""],
  [/, and --overwrite (discards the edits)/g, ", unless its user $1"],
  [/(?<=add it with )`molecule site add`/g, "“Add site”"],
  [/(and promote) without --overwrite/g, "$1 again"],
  [/`molecule process diff [^`]*` shows/g, "the process's version history shows"],
  [/`molecule process rollback [^`]*`/g, "a rollback"],
  [/the output of `molecule export [^`]*`/g, "the download of “Export”"],
  [
    /(with|run) `molecule sync plan`/g,
    (_, verb) => `${verb === "run" ? "use" : verb} “Show the plan”`,
  ],
  [/(?<=is not set in \S+): molecule credential set \S+ --environment \S+/g, ""],
  [/then run: molecule credential set (\S+) --environment \S+/g, "then replace the credential $1"],

  [/^e[0-9a-z]{20} (?=cannot be)/g, "this execution "],
  [/^dead letter \S+ cannot be redriven/g, "this dead letter cannot be sent again"],
  [/^dead letter \S+ (?=is a record)/g, "this "],
  [/^dead letter \S+ (?=never reached)/g, "this dead letter "],
  [/have the file read again, and discard this dead letter/g, "choose “Read again”"],
  [/(?<=its execution) \S+(?= was purged)/g, ""],
  [/(?<=rows it read): molecule execution resume/g, ", resume"],
  [/`molecule repair` (?=takes a safe way)/g, "“Repair”, on the execution's page, "],
  [
    /with `molecule repair --corrections` or `deadletter redrive`/g,
    "with “Correct rows” or “Inspect”",
  ],
  [/first run `molecule repair (\w+)`/g, "first repair $1"],
  [/use `molecule execution retry (\w+)`/g, "retry $1"],
  [/use `execution retry --overwrite`/g, `use “Retry” with ${named("overwrite")}`],
  [
    /`execution resume` or `deadletter redrive`/g,
    "“Resume from failed step”, or “Inspect” on the dead letter",
  ],
  [/`execution retry`/g, "“Retry”"],
  [
    /`molecule execution retry` with its ID, or with --process NAME --state COMPLETED/g,
    "“Retry” on its page",
  ],
  [
    /use `molecule repair --rows (stored|current)`/g,
    (_, rows) => `repair with ${named("rows")} set to “${ROWS[rows as keyof typeof ROWS]}”`,
  ],
  [/(?:use|run) `molecule repair` with/g, "repair with"],
  [/use `molecule repair --dismiss`|use --dismiss/g, `repair with ${named("dismiss")}`],
  [/`molecule repair --(dismiss|skip)(?: STEP)?`/g, (_, flag) => named(flag)],
  [/\b([Uu]se|run) `molecule repair`/g, (_, verb) => `${verb === "Use" ? verb : "use"} “Repair”`],
  [/`molecule repair`/g, "“Repair”"],
  [/[Uu]se --version \w+/g, inSameCase("roll back to the version that ran, then repair")],
  [
    /add `partial: true` to step (\S+) (if the sender sends only changes), or `partial: false`/g,
    "in step $1, set “The input has” to “Only changes” $2, or to “Whole records”",
  ],
  [/add --keep-grants/g, `tick “${KEEP_GRANTS}”`],
  [/add --repeat/g, `repair with ${named("repeat")}`],
  [/add --overwrite/g, `tick ${named("overwrite")}`],
  [/(?<=with )--skip (\S+)/g, `${named("skip")} for $1`],
  [/(?<=[Ww]ith |or )`?--(repeat|overwrite|dismiss|skip)(?: STEP)?\b`?/g, (_, flag) => named(flag)],
  [/\(--from\)/g, `with ${named("from")}`],
  [/[Rr]epeat the command when/g, inSameCase("try again when")],
  [/run `molecule execution resolve`/g, "use “Resolve”"],
  [/run `molecule why EXECUTION` to see/g, "open the execution to see"],
  [/`molecule why` shows/g, "the execution's page shows"],
  [/see `molecule why` for it/g, "open that execution"],
  [/run `molecule connection resume`/g, "resume the connection on its page"],
  [/run `molecule connection reset`/g, "use “Reset breaker” on the connection's page"],
  [
    /run `molecule replication (approve|reload)`/g,
    (_, verb) => `${verb} the table on the process's page`,
  ],
  [
    /[:;] see `molecule (approval list|connection list|node list|why \S+|deadletter show \S+)`/g,
    "",
  ],
];

export function withControlNames(message: string): string {
  return WORDING.reduce((text, [pattern, next]) => text.replace(pattern, next as string), message);
}

/** Return the controls that a message of the server names, and that its dialog does not offer. */
export function missingControls(message: string, offered: readonly Control[]): Control[] {
  const text = withControlNames(message);
  const controls = Object.keys(CONTROLS) as Control[];
  return controls.filter((each) => !offered.includes(each) && text.includes(named(each)));
}

/** Say where to find controls. Only a dead letter has “Start at”, and `place` has the others. */
export function whereToFind(controls: readonly Control[], place: string): string {
  const others = controls.filter((each) => each !== "from").map(named);
  const sentences = [
    controls.includes("from") && `For ${named("from")}, use “Inspect” on a dead letter.`,
    others.length > 0 && `For ${formatList(others)}, ${place}.`,
  ];
  return sentences.filter(Boolean).join(" ");
}
