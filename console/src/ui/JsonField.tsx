import { useEffect, useRef } from "react";
import { parseJson } from "@/api/json";
import { TextArea } from "./fields";

interface Props {
  label: string;
  hint?: string;
  rows?: number;
  required?: boolean;
  autoFocus?: boolean;
  value: string;
  onChange: (text: string) => void;
}

function syntaxError(text: string): string {
  try {
    if (text.trim()) parseJson(text);
    return "";
  } catch (error) {
    return `This is not valid JSON. ${(error as Error).message}`;
  }
}

/** Edit JSON text, which may be empty. Invalid text prevents its form from being submitted. */
export function JsonField({ rows = 8, ...props }: Props) {
  const ref = useRef<HTMLTextAreaElement>(null);
  const error = syntaxError(props.value);
  useEffect(() => ref.current?.setCustomValidity(error), [error]);
  return <TextArea {...props} {...{ ref, rows, error }} className="mono" spellCheck={false} />;
}
