#!/bin/sh
# Back up a one-node cluster, delete its data and restore it. See disaster-drill.md.
set -eu
molecule=${MOLECULE:-molecule}
folder=$(mktemp -d)
cd "$folder"
export MOLECULE_BACKUP__TO="$folder/backups"
trap '$molecule down >/dev/null 2>&1 || true; cd /; rm -rf "$folder"' EXIT

echo "== Starting a cluster with a pending execution and backing it up"
$molecule up --nodes 1
mkdir -p mine/processes mine/environments
cat > mine/processes/greet.yaml <<'END'
molecule: 2
process: greet
owner: drill@example.com
trigger: {type: manual}
steps:
  - {id: hello, type: map, to: {text: '"Hello " & name'}}
END
echo 'environment: dev' > mine/environments/dev.yaml
$molecule apply -f mine --environment dev
$molecule process pause greet
$molecule execution submit greet --input '{"name": "Ada"}'
$molecule cluster backup
made=$(date +%s)

echo "== Stopping the node and deleting its data"
$molecule down
rm -rf .molecule/n1/data
lost=$(date +%s)

echo "== Verifying and restoring the backup"
file=$(ls "$folder"/backups/*.backup | tail -n 1)
$molecule cluster verify-backup "$file" --config .molecule/n1/config.yaml
$molecule cluster restore "$file" --config .molecule/n1/config.yaml
$molecule up
back=$(date +%s)

echo "== Releasing the held execution"
$molecule cluster held
$molecule cluster release --process greet --assume verify --reason "disaster drill"
$molecule process resume greet
tries=60
until $molecule execution list --state COMPLETED | tee ended | grep -q greet; do
  tries=$((tries - 1))
  [ "$tries" -gt 0 ] || break
  sleep 1
done
cat ended
echo "recovery point: $((lost - made)) s before the loss; recovery time: $((back - lost)) s"
