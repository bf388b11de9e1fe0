/** Show the server's plans, refusals and errors in the console's terms, with links in place of IDs. */

import { Prose } from "@/designer/forms/Hint";
import { ExecutionLink, Guarded } from "@/pages/executions/cells";
import { sentence } from "@/pages/executions/execution";
import { withControlNames } from "@/ui/controlNames";
import { splitAtExecutions } from "./planWording";

interface Props {
  text: string;
  /** The execution that the message is about. */
  execution?: string;
}

function Linked({ text, execution, as: Text }: Props & { as: typeof Prose | typeof Guarded }) {
  return splitAtExecutions(text, execution).map((part, at) =>
    part.execution ? (
      <ExecutionLink key={at} id={part.execution} label={part.text} />
    ) : (
      <Text key={at} text={part.text} />
    ),
  );
}

export function Advice({ text, execution }: Props) {
  return <Linked as={Prose} text={sentence(withControlNames(text))} execution={execution} />;
}

/** An error may quote a document or a response, so its capitals and backticks stay as they are. */
export function ErrorText({ text, execution }: Props) {
  return <Linked as={Guarded} text={withControlNames(text)} execution={execution} />;
}
