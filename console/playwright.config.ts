import { defineConfig } from "@playwright/test";

/** The settings that the benchmark, the screenshots and the Firefox run also use. */
export const base = defineConfig({
  testDir: "e2e",
  outputDir: ".cache/e2e",
  globalSetup: "./e2e/startCluster.ts",
  workers: 1,
  timeout: 90_000,
  expect: { timeout: 20_000 },
  forbidOnly: true,
  reporter: "list",
  use: {
    viewport: { width: 1440, height: 900 },
    actionTimeout: 20_000,
    screenshot: "only-on-failure",
    // The cluster's certificate is signed by its own CA.
    ignoreHTTPSErrors: true,
    launchOptions: { executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium-headless-shell" },
  },
});

export default defineConfig(base, {
  workers: 2,
  projects: [
    // These tests share one cluster, and one of them kills a node.
    { name: "showcase", testIgnore: "**/e2e/{jobs,hybrid,walk}/**", workers: 1 },
    // Each of these tests starts its own cluster.
    { name: "jobs", testDir: "e2e/jobs", workers: 1 },
    { name: "walk", testDir: "e2e/walk", fullyParallel: true },
  ],
});
