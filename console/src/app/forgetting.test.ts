import { beforeEach, expect, test, vi } from "vitest";
import { CALLER_KEY, queryClient } from "@/api/queries";
import { draftKey, isReplaced, onForget } from "./forgetting";
import { loadCaller } from "./session";

const PAYLOAD = ["/executions/{execution}/documents", {}];
const user = (name: string, ...permissions: string[]) => ({
  subject: `user:${name}`,
  groups: [],
  rights: [{ permissions, environment: "*", process: "*" }],
  owner_rights: null,
});
const ANNA = user("anna", "execution.read", "payload.read");

/** Return a storage whose own keys are its items, as in a browser. */
function storage(): Record<string, string> {
  const items: Record<string, string> = Object.create({
    removeItem: (key: string) => delete items[key],
    clear: () => Object.keys(items).forEach((key) => delete items[key]),
  });
  return items;
}

async function become(caller: object | null) {
  vi.stubGlobal("fetch", async (url: string) =>
    Response.json(url.endsWith("/methods") ? { signed_in: !!caller } : caller),
  );
  await queryClient.query({ queryKey: CALLER_KEY, queryFn: loadCaller });
}

beforeEach(async () => {
  vi.stubGlobal("localStorage", storage());
  vi.stubGlobal("sessionStorage", storage());
  queryClient.clear();
  await become(ANNA);
  queryClient.setQueryData(PAYLOAD, "a diagnosis");
  localStorage[draftKey(ANNA.subject, "d1")] = "unsaved";
  localStorage["molecule.theme"] = "dark";
  sessionStorage["design site of dev"] = "east";
});

test("a new session with the same rights keeps everything", async () => {
  await become({ ...ANNA, session: "another" });
  expect(queryClient.getQueryData(PAYLOAD)).toBe("a diagnosis");
  expect(Object.keys(sessionStorage)).toHaveLength(1);
});

test.each([
  ["the session ends", null],
  ["a role is revoked", user("anna", "execution.read")],
  ["a group changes", { ...ANNA, groups: ["finance"] }],
])("loaded data is forgotten when %s, but not unsaved work", async (_, caller) => {
  const forget = vi.fn();
  onForget(forget);
  await become(caller);
  expect(queryClient.getQueryData(PAYLOAD)).toBeUndefined();
  expect(queryClient.getQueryData(CALLER_KEY)).toEqual(caller);
  expect(forget).toHaveBeenCalledOnce();
  expect(localStorage[draftKey(ANNA.subject, "d1")]).toBe("unsaved");
  expect(isReplaced(ANNA.subject)).toBe(false);
});

test("another user with the same rights finds nothing of the previous one", async () => {
  localStorage[draftKey("user:anna.b", "d2")] = "unsaved";
  await become({ ...ANNA, subject: "user:bo" });
  expect(queryClient.getQueryData(PAYLOAD)).toBeUndefined();
  expect(Object.keys(localStorage)).toEqual(["molecule.theme"]);
  expect(Object.keys(sessionStorage)).toEqual([]);
  expect(isReplaced(ANNA.subject)).toBe(true);
});
