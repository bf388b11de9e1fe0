/** Plain words for the values of settings, by the setting's name. */

const CHOICES: Record<string, Record<string, string>> = {
  auth: {
    token: "API token",
    none: "None",
    hmac: "Signature (HMAC)",
    basic: "User and password",
    oidc: "Identity provider (OIDC)",
    mtls: "Client certificate",
  },
  durability: { durable: "Survive the loss of a node", volatile: "Keep in memory only" },
  effect: { pure: "Changes nothing", idempotent: "Safe to repeat", once: "Must never run twice" },
  failover: {
    resume: "Continue on another node",
    restart: "Start again on another node",
    hold: "Wait for the node",
    fail: "Fail the execution",
  },
  if_duplicate: {
    auto: "Automatic",
    set_aside: "Set it aside",
    skip: "Skip it",
    run: "Process it",
  },
  isolation: { shared: "Share a worker", process: "Use a worker of its own" },
  local_timestamps: { timestamp_ntz: "Timestamp without a time zone", string: "Text" },
  method: {
    full: "Load all rows again",
    cursor: "Follow a growing column",
    cdc: "Read the database's log (CDC)",
  },
  new_columns: {
    add: "Add them",
    hold: "Wait for approval",
    fail: "Fail the rows",
    ignore: "Ignore them",
  },
  on_dead_letter: { continue: "Let them run", hold_key: "Make them wait" },
  on_error: {
    fail: "Stop with the error",
    fail_document: "Set the document aside, and count it as failed",
    dead_letter: "Set the document aside, and carry on",
    drop: "Discard the document",
    continue: "Pass the document on unchanged",
  },
  on_park: { block: "Later ones wait", pass: "Later ones go ahead" },
  overlap: {
    allow: "Run both",
    queue: "Wait for the earlier one",
    skip: "Skip the new one",
    replace: "Cancel the earlier one",
  },
  partial: {
    false: "Whole records: an absent field is cleared",
    true: "Only changes: an absent field is left alone",
  },
  when_empty: {
    run: "Run once anyway",
    fail: "Fail",
    pass: "Pass the input on if nothing is found",
  },
  write_kind: { append: "Adds data", overwrite: "Overwrites data", clear: "Clears data" },
  zero_dates: { set_null: "Store null", fail: "Fail the row" },
};

/** Add the value that files, warnings and the manual use to a label that does not contain it. */
export function withValue(label: string, value: string): string {
  const words = (text: string) => ` ${text.toLowerCase().replace(/[^a-z0-9]+/g, " ")} `;
  return words(label).includes(words(value)) ? label : `${label} (${value})`;
}

export function choiceLabel(setting: string, value: string): string | undefined {
  const labels = Object.hasOwn(CHOICES, setting) ? CHOICES[setting]! : {};
  return Object.hasOwn(labels, value) ? labels[value] : undefined;
}
