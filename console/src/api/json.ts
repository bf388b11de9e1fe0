const { rawJSON } = JSON as { rawJSON?: (text: string) => unknown };
const MAY_LOSE_DIGITS = /[\d.]{16}|\.\d+0(?![\d"])/;
const TRAILING_ZERO = /\.\d+0$/;

// A process file's large integers are bigints, which `JSON.stringify` would refuse.
Object.defineProperty(BigInt.prototype, "toJSON", {
  configurable: true,
  value(this: bigint) {
    return rawJSON?.(String(this)) ?? String(this);
  },
});

/** A number that JavaScript would round or shorten. `String` and `JSON.stringify` give its digits. */
export class WrittenNumber {
  readonly digits: string;

  constructor(digits: string) {
    this.digits = digits;
  }

  toString(): string {
    return this.digits;
  }

  toJSON(): unknown {
    return rawJSON?.(this.digits);
  }
}

/** Parse JSON, with a `WrittenNumber` for each long number and each one with trailing zeros. */
export function parseJson(text: string): unknown {
  if (!rawJSON || !MAY_LOSE_DIGITS.test(text)) return JSON.parse(text);
  return JSON.parse(text, (_key, value: unknown, context?: { source?: string }) => {
    const source = context?.source ?? "";
    const mayDiffer = source.length > 15 || TRAILING_ZERO.test(source);
    const differs = typeof value === "number" && mayDiffer && String(value) !== source;
    return differs ? new WrittenNumber(source) : value;
  });
}
