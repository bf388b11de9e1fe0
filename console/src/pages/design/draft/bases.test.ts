import { expect, test } from "vitest";
import { fieldsAt } from "../files";
import type { Files } from "../files";
import { baseAfterDeploying, baseAfterEdit, withCurrentAddresses } from "./bases";

const PATH = "environments/dev.yaml";
const at = (root: string) => ({
  [PATH]: `environment: dev\nconnections:\n  in: {root: ${root}}\n`,
});
const rootOf = (files?: Files) => fieldsAt(files?.[PATH], ["connections", "in"]).root;

test("the base is what was deployed when a part was first copied", () => {
  const files = { ...at("mine"), "tables/t.csv": "mine" };
  const base_files = baseAfterEdit(
    { files: {} },
    files,
    { ...at("old"), "tables/t.csv": "old" },
    "dev",
  );
  const later = { ...at("new"), "tables/t.csv": "new" };
  const base = baseAfterEdit({ files, base_files }, { ...files, ...at("again") }, later, "dev");
  expect([rootOf(base), base["tables/t.csv"]]).toEqual(["old", "old"]);
});

test("a file that was not deployed keeps its base", () => {
  const draft = { files: { a: "new", b: "new" }, base_files: { a: "old", b: "old" } };
  expect(baseAfterDeploying(draft, ["a"])).toEqual({ a: "new", b: "old" });
});

test("only an unchanged address follows the environment", () => {
  const follow = (root: string) =>
    rootOf(
      withCurrentAddresses({ files: at(root), base_files: at("old") }, at("new"), "dev").files,
    );
  expect([follow("old"), follow("mine")]).toEqual(["new", "mine"]);
});
