import { useState } from "react";
import type { Fields } from "@/process/document";
import { Button, Notice } from "@/ui";
import { ExpressionInput } from "../expressions/ExpressionInput";
import { useStepSample } from "../samples/SampleProvider";
import { withKey, withoutKey, wordsOf } from "./repeats";
import type { KeySetting } from "./repeats";

interface Props {
  setting: KeySetting;
  process: string;
  /** The path of the step. A trigger has none. */
  step?: string;
  value: Fields;
  onAnswer: (fields: Fields) => void;
}

/** Ask what identifies a record, because only the author knows, and a deployment needs it. */
export function RepeatQuestion({ setting, process, step, value, onAnswer }: Props) {
  const [text, setText] = useState("");
  const { shape } = useStepSample(step);
  const { risk, question, confirm, decline } = wordsOf(setting);
  const key = text.trim();
  return (
    <Notice tone="danger">
      <div className="stack" role="group" aria-label="Repeats">
        <span>
          {risk} <b>{question}</b>
        </span>
        <ExpressionInput
          attributes={{ "aria-label": question }}
          value={text}
          onChange={setText}
          fields={shape}
          placeholder="For example: id"
        />
        <div className="row">
          <Button
            small
            disabled={!key}
            onClick={() => onAnswer(withKey(setting, key, `${process}/${step}`))}
          >
            {confirm}
          </Button>
          <Button small onClick={() => onAnswer(withoutKey(setting, value))}>
            {decline}
          </Button>
        </div>
      </div>
    </Notice>
  );
}
