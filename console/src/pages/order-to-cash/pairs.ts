/** Pair the shop's values with the ERP's, from the applications' lists and the user's edits. */

/** An item of an application's list. */
export interface Entry {
  value: string;
  label?: string;
  percent?: number;
}

export type Pair = readonly [shop: string, erp: string];

export interface Edits {
  /** The user's choices for listed values. An empty one rejects a proposal. */
  chosen: readonly Pair[];
  /** The rows that the user has added. */
  typed: readonly Pair[];
  /** The pairs as they were when the user confirmed them. */
  confirmed?: readonly Pair[];
}

export interface Row {
  shop: string;
  erp: string;
  isProposed: boolean;
  /** The position in `typed`, unless the shop has listed the value. */
  typedAt?: number;
}

export const NO_EDITS: Edits = { chosen: [], typed: [] };

/** Read the results of a listing process. Entries with the same value are one. */
export function entriesOf(results: readonly unknown[]): Entry[] {
  const entries = (results as Record<string, unknown>[]).map(({ value, label, percent }) => ({
    value: String(value ?? ""),
    label: label == null ? undefined : String(label),
    percent: percent == null ? undefined : Number(String(percent)),
  }));
  return [...new Map(entries.map((entry) => [entry.value, entry])).values()].filter((x) => x.value);
}

export function withSamePercent(entry: Entry | undefined, others: readonly Entry[]): Entry[] {
  return entry?.percent === undefined ? [] : others.filter((x) => x.percent === entry.percent);
}

/** Return the rows to show. A pair is proposed only if one ERP entry alone has the percentage. */
export function rowsOf(edits: Edits, shop: readonly Entry[], erp: readonly Entry[]): Row[] {
  const chosen = new Map(edits.chosen);
  const typed = edits.typed.map(([shop, erp], typedAt) => ({ shop, erp, typedAt }));
  const values = new Set([...shop.map(({ value }) => value), ...chosen.keys()]);
  const listed = [...values].map((value) => {
    const entry = shop.find((each) => each.value === value);
    const [match, second] = withSamePercent(entry, erp);
    const isTyped = typed.some((row) => row.shop.trim() === value);
    const proposal = !chosen.has(value) && !isTyped && !second ? match?.value : undefined;
    return { shop: value, erp: chosen.get(value) ?? proposal ?? "", isProposed: !!proposal };
  });
  return [...listed, ...typed.map((row) => ({ ...row, isProposed: false }))];
}

/** Return the rows that have both values. */
export function pairsOf(rows: readonly Row[]): [string, string][] {
  return rows.flatMap(({ shop, erp }) =>
    shop.trim() && erp.trim() ? [[shop.trim(), erp.trim()] as [string, string]] : [],
  );
}

export function firstDuplicate(pairs: readonly Pair[]): string | undefined {
  return pairs.find(([shop], at) => pairs.findIndex(([other]) => other === shop) < at)?.[0];
}

export function isConfirmed({ confirmed }: Edits, pairs: readonly Pair[]): boolean {
  return JSON.stringify(confirmed) === JSON.stringify(pairs);
}

export function withRow(edits: Edits, { typedAt }: Row, pair: Pair): Edits {
  if (typedAt !== undefined) return { ...edits, typed: edits.typed.with(typedAt, pair) };
  return { ...edits, chosen: [...new Map(edits.chosen).set(...pair)] };
}
