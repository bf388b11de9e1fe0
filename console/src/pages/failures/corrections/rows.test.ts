import { expect, test } from "vitest";
import { toFields } from "@/pages/executions/recovery/fields";
import { corrected, isEdited } from "./rows";
import type { Row } from "./rows";

const row = { fields: toFields({ qty: "3", zip: 1067, note: null, price: 2 }) } as Row;

test("a cell keeps its type unless the user chooses another", () => {
  const retyped = { '["qty"]': { kind: "number" } } as const;
  expect(isEdited(row, retyped)).toBe(true);
  const edits = {
    ...retyped,
    '["zip"]': { kind: "text", text: "01067" },
    '["note"]': { text: "5" },
    '["price"]': { text: "" },
  } as const;
  expect(corrected(row, edits)).toEqual({ qty: 3, zip: "01067", note: "5", price: null });
});
