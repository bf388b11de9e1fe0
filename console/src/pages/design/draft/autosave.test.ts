import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { ApiError } from "@/api/client";
import { Autosave } from "./autosave";
import type { Revision } from "./autosave";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function setUp() {
  const content = { process: "p", base_version: "", files: { a: "first" }, sample_data: {} };
  const world = { revision: 1, text: "first", losesResponse: false, backup: "" };
  const autosave = new Autosave({ revision: 1, content }, undefined, {
    async save({ revision, content }: Revision) {
      if (content.files.a !== world.text) {
        if (revision !== world.revision) throw new ApiError(409, { saved_by: "user:other" });
        Object.assign(world, { revision: revision + 1, text: content.files.a });
      }
      if (world.losesResponse) throw new ApiError(0, {});
      return world.revision;
    },
    backUp: (edit) => void (world.backup = edit?.content.files.a ?? ""),
  });
  const close = autosave.open();
  const type = (a: string) => autosave.edit(() => ({ files: { a } }));
  return { world, autosave, type, close };
}

test("saves quick edits as one revision, and then drops the backup", async () => {
  const { world, type } = setUp();
  type("a");
  type("ab");
  expect(world.backup).toBe("ab");
  await vi.runAllTimersAsync();
  expect(world).toMatchObject({ revision: 2, text: "ab", backup: "" });
});

test("does not conflict with its own save whose response was lost", async () => {
  const { world, autosave, type } = setUp();
  world.losesResponse = true;
  type("a");
  await vi.advanceTimersByTimeAsync(1_000);
  expect(autosave.read().status).toBe("offline");
  type("ab");
  world.losesResponse = false;
  await vi.runAllTimersAsync();
  expect(world).toMatchObject({ revision: 3, text: "ab", backup: "" });
});

test("keeps both versions after a conflict until the user replaces the other one", async () => {
  const { world, autosave, type } = setUp();
  Object.assign(world, { revision: 2, text: "theirs" });
  type("mine");
  await vi.runAllTimersAsync();
  type("mine, continued");
  await vi.runAllTimersAsync();
  expect(world).toMatchObject({ text: "theirs", backup: "mine, continued" });
  autosave.replace(2);
  await vi.runAllTimersAsync();
  expect(world).toMatchObject({ text: "mine, continued", backup: "" });
});

test("saves at once when the page is left", async () => {
  const { world, type, close } = setUp();
  await vi.runAllTimersAsync();
  type("unsaved");
  close();
  await vi.advanceTimersByTimeAsync(0);
  expect(world.text).toBe("unsaved");
});
