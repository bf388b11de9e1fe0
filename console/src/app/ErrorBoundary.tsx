import { Component } from "react";
import type { ReactNode } from "react";
import { Button, Notice, Page } from "@/ui";

/** Keep the navigation usable when a page fails to load or render. */
export class ErrorBoundary extends Component<{ children: ReactNode }, { error?: Error }> {
  state: { error?: Error } = {};

  static getDerivedStateFromError(error: Error) {
    return { error };
  }

  render() {
    if (!this.state.error) return this.props.children;
    return (
      <Page title="This page could not be shown">
        <Notice tone="danger" action={<Button onClick={() => location.reload()}>Reload</Button>}>
          Reload the page. If that does not help, report this error: {this.state.error.message}
        </Notice>
      </Page>
    );
  }
}
