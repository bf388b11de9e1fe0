/** The bulk actions: their wording, and the permission that each item needs. */

const EXECUTIONS = { noun: "execution", isDestructive: false };
const DEAD_LETTERS = { noun: "dead letter", isDestructive: false };

export const BULK_ACTIONS = {
  repair: { noun: "failure", isDestructive: false, verb: "Repair", permission: "execution.submit" },
  retry: { ...EXECUTIONS, verb: "Retry", permission: "execution.submit" },
  resolve: { ...EXECUTIONS, verb: "Resolve", permission: "execution.resolve" },
  release: { ...EXECUTIONS, verb: "Release", permission: "execution.release" },
  cancel: { ...EXECUTIONS, verb: "Cancel", permission: "execution.cancel", isDestructive: true },
  fail: { ...EXECUTIONS, verb: "Fail", permission: "execution.fail", isDestructive: true },
  redrive: { ...DEAD_LETTERS, verb: "Repair", permission: "deadletter.redrive" },
  discard: {
    ...DEAD_LETTERS,
    verb: "Discard",
    permission: "deadletter.discard",
    isDestructive: true,
  },
};

export type BulkAction = keyof typeof BULK_ACTIONS;

/** Parse the `name=value` pairs that a started bulk action reports as its filter. */
export function parseFilter(text = ""): Record<string, string> {
  const pairs = text.matchAll(/(\w+)=(.*?)(?= \w+=|$)/g);
  return Object.fromEntries([...pairs].map(([, name, value]) => [name, value]));
}
