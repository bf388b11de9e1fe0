import { parseJson } from "@/api/json";

function decode(base64: string): unknown {
  const bytes = Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
  const text = new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  try {
    return parseJson(text);
  } catch {
    return text;
  }
}

/** Decode the fields of a request that hold text or JSON as bytes, such as an HTTP body. */
export function readable(sent: unknown): unknown {
  if (sent?.constructor !== Object) return sent;
  const entries = Object.entries(sent as Record<string, { $bytes?: unknown } | null>);
  return Object.fromEntries(
    entries.map(([name, value]) => {
      try {
        return [name, typeof value?.$bytes === "string" ? decode(value.$bytes) : value];
      } catch {
        return [name, value]; // Binary content stays encoded.
      }
    }),
  );
}
