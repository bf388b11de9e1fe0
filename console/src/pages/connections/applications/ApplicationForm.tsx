import { useMutation, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { request } from "@/api/client";
import { useCan } from "@/app/session";
import { idOf } from "@/designer/forms/components";
import { Prose } from "@/designer/forms/Hint";
import { useSettled } from "@/designer/forms/useSettled";
import { SiteChoice } from "@/designer/site/SiteChoice";
import { PLACEHOLDER, valuesOf, withConnection } from "@/pages/design/draft/connections";
import type { Connection } from "@/pages/design/draft/connections";
import type { Files } from "@/pages/design/files";
import { Badge, Button, CancelButton, ErrorNotice, TextField, toast } from "@/ui";
import { ManualLink } from "@/ui/ManualLink";
import { AccountField } from "../form/AccountField";
import { checkConnection, Result } from "../form/ConnectionTest";
import styles from "../form/form.module.css";
import { SecretField } from "../form/SecretField";
import { hasPassword } from "../form/secrets";
import { connectionOf, describeTesting, profilePath } from "./profiles";
import type { Application } from "./profiles";

interface Props {
  application: Application;
  /** The profile's text in the draft or the environment. Without it, the shipped one is used. */
  ownProfile?: string;
  environment: string;
  name: string;
  nameError: string;
  saveLabel?: string;
  /** Receives the connection, and the application's profile by its path. */
  onSave: (connection: Connection, profile: Files) => Promise<unknown>;
  /** Continues in the form that has every setting of the connector. */
  onCustomize?: (connection: Connection, profile: Files) => void;
  onCancel?: () => void;
}

function About({ application }: { application: Application }) {
  const { title, summary, setup, notes, manual } = application;
  const testing = describeTesting(application);
  return (
    <div className="stack">
      <p>
        <Prose text={summary} /> <ManualLink page={manual} about={title} />
      </p>
      <div>
        <Badge tone={testing.isWarning ? "warning" : "success"}>{testing.text.slice(0, -1)}</Badge>
      </div>
      {setup.length > 0 && (
        <ol className={styles.instructions} aria-label={`What to do in ${title}`}>
          {setup.map((text) => (
            <li key={text}>
              <Prose text={text} />
            </li>
          ))}
        </ol>
      )}
      {notes.length > 0 && (
        <details className={styles.more}>
          <summary>Good to know</summary>
          <ul className={styles.instructions}>
            {notes.map((text) => (
              <li key={text}>
                <Prose text={text} />
              </li>
            ))}
          </ul>
        </details>
      )}
    </div>
  );
}

/** Ask for only what an application's profile needs, and test the sign-in before saving. */
export function ApplicationForm(props: Props) {
  const { application, ownProfile, environment, name } = props;
  const { questions, credentials } = application;
  const mayTest = useCan()({ permission: "connection.test", environment });
  const [answers, setAnswers] = useState<Record<string, string>>({});
  const [stored, setStored] = useState<Record<string, string | undefined>>({});
  const unanswered = questions.find(({ name, is_required }) => {
    const answer = answers[name] ?? "";
    return (is_required && !answer.trim()) || hasPassword(answer);
  });
  const isSettled = useSettled(answers) === answers;
  const added = useQuery({
    queryKey: ["application", application.name, ownProfile && idOf(ownProfile), answers],
    queryFn: () =>
      request("post", "/connectors/add", {
        body: { application: application.name, answers, profile: ownProfile },
      }),
    enabled: !unanswered && isSettled,
    staleTime: "static",
    refetchInterval: false,
  });
  const withSecrets = (secrets = stored) =>
    added.data && connectionOf(added.data, { name, application: application.name }, secrets);
  const filesOf = (each?: Connection) => (each ? withConnection({}, environment, each) : {});
  const connection = withSecrets();
  const profile = { [profilePath(application.name)]: added.data?.connector ?? "" };

  const test = useMutation({
    mutationFn: (files: Files) => checkConnection(environment, name, files),
  });
  const saving = useMutation({ mutationFn: () => props.onSave(connection!, profile) });
  const isTested = JSON.stringify(test.variables) === JSON.stringify(filesOf(connection));
  const hasFailed = isTested && !test.isPending && test.data?.status !== "ok";
  function testAndSave() {
    test.mutate(filesOf(connection), {
      onSuccess({ status }) {
        if (status !== "ok") return;
        toast(`Signed in to ${application.title}.`);
        saving.mutate();
      },
    });
  }

  const lacking = credentials.filter((each) => !stored[each.name]);
  const missing = (unanswered ?? lacking.find((each) => !each.is_refresh_token))?.title;
  const whyNotReady =
    props.nameError ||
    (missing ? `${missing} is required.` : lacking.length ? "Connect an account first." : "") ||
    (connection ? "" : (added.error?.message ?? "Checking the answers…"));

  function secretField({ name: key, title, description, is_refresh_token }: (typeof lacking)[0]) {
    const store = (credential?: string) => setStored((old) => ({ ...old, [key]: credential }));
    const path = [is_refresh_token ? "refresh_token" : key] as const;
    const field = (
      <SecretField
        key={key}
        environment={environment}
        connection={name}
        setting={{ path, label: title, hint: description, schema: {}, isRequired: true }}
        isUnnamed
        reference={stored[key] ?? ""}
        onChange={store}
      />
    );
    const values = connection ? valuesOf(connection) : { authorization_url: PLACEHOLDER };
    if (!is_refresh_token || !values.authorization_url) return field;
    return (
      <AccountField
        key={key}
        {...{ environment, values }}
        connection={name}
        missing={missing ?? (connection ? undefined : "A valid answer to each question")}
        filesWith={(credential) => filesOf(withSecrets({ ...stored, [key]: credential }))}
        onConnected={store}
      >
        {field}
      </AccountField>
    );
  }

  return (
    <>
      <div className="columns">
        <About application={application} />
        {/* Retyping a secret changes no file, but it outdates a test result. */}
        <div className="stack" onChange={test.reset}>
          {questions.map((each, index) => (
            <TextField
              key={each.name}
              label={each.title}
              hint={each.description && <Prose text={each.description} />}
              error={
                hasPassword(answers[each.name] ?? "")
                  ? "Remove the password from this address."
                  : ""
              }
              placeholder={each.default || each.example}
              aria-required={each.is_required || undefined}
              autoFocus={index === 0}
              autoComplete="off"
              spellCheck={false}
              value={answers[each.name] ?? ""}
              onChange={(answer) => setAnswers({ ...answers, [each.name]: answer })}
            />
          ))}
          {credentials.map(secretField)}
          <SiteChoice environment={environment} onChange={test.reset} />
        </div>
      </div>
      <ErrorNotice error={added.error ?? saving.error ?? (isTested ? test.error : null)} />
      {hasFailed && test.data && <Result environment={environment} result={test.data} />}
      <div className={`row end ${styles.buttons}`}>
        {props.onCustomize && (
          <Button
            variant="quiet"
            disabledReason={connection ? "" : whyNotReady}
            onClick={() => props.onCustomize?.(connection!, profile)}
          >
            Show all settings
          </Button>
        )}
        <CancelButton onCancel={props.onCancel} />
        {hasFailed && (
          <Button
            busy={saving.isPending}
            disabledReason={whyNotReady}
            onClick={() => saving.mutate()}
          >
            Save anyway
          </Button>
        )}
        <Button
          variant="primary"
          busy={test.isPending || saving.isPending}
          disabledReason={whyNotReady}
          onClick={mayTest && !props.saveLabel ? testAndSave : () => saving.mutate()}
        >
          {props.saveLabel ?? (mayTest ? "Test and save" : "Save connection")}
        </Button>
      </div>
    </>
  );
}
