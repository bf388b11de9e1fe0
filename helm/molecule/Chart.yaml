apiVersion: v2
name: molecule
description: A clustered integration runtime that fails over running work when a node is lost.
type: application
version: 0.9.0-dev.0
appVersion: 0.9.0.dev0
kubeVersion: ">=1.27.0-0"
keywords: [integration, workflow, raft, exactly-once]
