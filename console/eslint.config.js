import js from "@eslint/js";
import reactHooks from "eslint-plugin-react-hooks";
import { defineConfig } from "eslint/config";
import typescript from "typescript-eslint";

export default defineConfig(
  { ignores: [".cache", "src/api/schema.d.ts"] },
  js.configs.recommended,
  typescript.configs.recommended,
  {
    files: ["src/**"],
    extends: [reactHooks.configs.flat.recommended],
    rules: {
      eqeqeq: ["error", "smart"],
      "no-restricted-syntax": [
        "error",
        {
          selector:
            "JSXAttribute[name.name='dangerouslySetInnerHTML'], Identifier[name=/^(innerHTML|outerHTML|insertAdjacentHTML)$/]",
          message: "Render user data as text, never as HTML.",
        },
        {
          selector:
            "JSXElement[openingElement.name.name='Button']:has(> JSXText[value=/^\\s*Cancel\\s*$/])",
          message: "Use CancelButton, which asks before it discards input.",
        },
      ],
    },
  },
);
