const { rawJSON } = JSON as { rawJSON?: (text: string) => unknown };
const LONG_NUMBER = /[\d.]{16}/;

// A process file's large integers are bigints, which `JSON.stringify` would refuse.
Object.defineProperty(BigInt.prototype, "toJSON", {
  configurable: true,
  value(this: bigint) {
    return rawJSON?.(String(this)) ?? String(this);
  },
});

/**
 * Parse JSON without rounding long numbers.
 *
 * A number that JavaScript cannot hold becomes a raw JSON value, which `JSON.stringify` writes
 * with its original digits.
 */
export function parseJson(text: string): unknown {
  if (!rawJSON || !LONG_NUMBER.test(text)) return JSON.parse(text);
  return JSON.parse(text, (_key, value: unknown, context?: { source?: string }) => {
    const source = context?.source ?? "";
    const isRounded = typeof value === "number" && source.length > 15 && String(value) !== source;
    return isRounded ? rawJSON(source) : value;
  });
}
