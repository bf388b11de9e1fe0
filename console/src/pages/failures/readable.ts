import { parseJson } from "@/api/json";

/** Return the text that Base64 encodes, or undefined for binary content. */
export function decodeText(base64: string): string | undefined {
  try {
    const bytes = Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    return undefined;
  }
}

function parsed(text: string): unknown {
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
      const text = typeof value?.$bytes === "string" ? decodeText(value.$bytes) : undefined;
      return [name, text === undefined ? value : parsed(text)];
    }),
  );
}
