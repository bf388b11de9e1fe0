import { expect, expectAccessible, showcase, test, unique } from "./fixtures";

const steps = (name: string) => `steps:
  - {id: read, type: http.paginate, connection: ${name}, path: /invoices, by: link}
  - id: pay
    type: http.request
    connection: ${name}
    method: POST
    on_error: dead_letter
    path: /payments
    accept_warnings: [missing_once_per]
  - {id: book, type: http.request, connection: ${name}, method: PUT, path: "/ledger/\${id}"}
`;

test("the designer, the plan and the process's page show the guarantees", async ({
  page,
  open,
  api,
}) => {
  const [process, environment] = [unique("pay"), unique("books")];
  const files = {
    [`processes/${process}.yaml`]: `molecule: 2\nprocess: ${process}\nowner: finance\n${steps(process)}`,
    [`connections/${process}.yaml`]: `connection: ${process}\nconnector: http\n`,
    [`environments/${environment}.yaml`]: `environment: ${environment}\nconnections: {${process}: {base_url: "${showcase.targets}"}}\n`,
  };
  await api("POST", `/apply?environment=${environment}`, { files });
  const button = (name: string) => page.getByRole("button", { name, exact: true }).last();
  const topic = (name: string) => page.locator(`[data-topic="${name}"]`).last();

  await open("admin", `/processes/${environment}/${process}`);
  await expect(topic("turns")).toContainText("Runs take turns, because read may read the same");
  await expect(topic("order")).toContainText("book: Of two writes of one record");
  await expect(topic("unprotected")).toContainText("pay: Another run can send the same record");
  await expectAccessible(page);

  await page.goto(`/environments/${environment}`);
  await page.getByRole("switch", { name: "Strict" }).click();
  await expect(page.getByRole("switch", { name: "Strict" })).toBeChecked();

  await page.goto(`/processes/${environment}/${process}`);
  await button("Edit").click();
  await button("Start a new draft").click();
  await button("YAML").click();
  await page.getByRole("textbox", { name: "Process YAML" }).getByText("accept_warnings").click();
  await page.keyboard.press("End");
  await page.keyboard.press("Shift+Home");
  await page.keyboard.press("Delete");
  await button("YAML").click();
  await page.getByRole("button", { name: /^1 error/ }).click();
  const problems = page.getByRole("region", { name: "Problems" });
  await problems.getByRole("button", { name: /Which field identifies a record/ }).click();
  await button("Guarantees").click();
  await expect(topic("once")).toContainText("at most once within one run");

  await page.getByRole("textbox", { name: "Which field identifies a record?" }).fill("id");
  await button("Send each record once").press("Enter");
  await expect(topic("once")).toContainText("pay: Sends one request for each id in 400 days");
  await expect(topic("unprotected")).not.toContainText("pay:");
  await expectAccessible(page);

  await button("Deploy").click();
  await expect(page.getByRole("dialog")).toContainText("Sends one request for each id");
});
