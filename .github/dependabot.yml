# Python packages are not listed, because only `./dev lock --upgrade` can regenerate requirements.lock.
version: 2
updates:
  - package-ecosystem: github-actions
    directory: /
    schedule: {interval: monthly}
    groups:
      actions: {patterns: ["*"]}
  - package-ecosystem: npm
    directory: /console
    schedule: {interval: monthly}
    groups:
      console: {patterns: ["*"], update-types: [minor, patch]}
