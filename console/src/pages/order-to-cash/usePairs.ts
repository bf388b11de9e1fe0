import { NO_EDITS, pairsOf, rowsOf } from "./pairs";
import type { Edits } from "./pairs";
import { useList } from "./sides";
import type { Side } from "./sides";
import type { Choices } from "./useChoices";

export const TABLES = {
  taxes: { title: "Taxes", noun: "tax rate" },
  "payment-methods": { title: "Payment methods", noun: "payment method" },
};

export interface Setup {
  shop: Side;
  erp: Side;
  choices: Choices;
  choose: (change: Choices) => void;
}

/** Return a table's rows, from both applications' lists and the user's edits. */
export function usePairs(table: keyof typeof TABLES, { shop, erp, choices, choose }: Setup) {
  const lists = { shop: useList(shop, table), erp: useList(erp, table) };
  const key = `${shop.name} ${erp.name} ${table}`;
  const edits = choices.tables?.[key] ?? NO_EDITS;
  const rows = rowsOf(edits, lists.shop.data?.entries ?? [], lists.erp.data?.entries ?? []);
  return {
    ...{ table, ...TABLES[table], shop, erp, lists, edits, rows },
    pairs: pairsOf(rows),
    isReading: lists.shop.isFetching || lists.erp.isFetching,
    edit: (next: Edits) => choose({ tables: { ...choices.tables, [key]: next } }),
  };
}

export type Pairs = ReturnType<typeof usePairs>;
