# Runs inside the image, with its user and environment: starts a node and runs one execution.
set -eux

test "$(id -un):$(id -u)" = molecule:10001
test ! -w /opt/molecule/bin/molecule

cd /cluster
molecule cluster create files --node n1=127.0.0.1
MOLECULE_TIMING_PROFILE=relaxed molecule serve --config files/n1/node.yaml &
node=$!
trap 'kill $node' EXIT

python - <<'END'
import ssl, time, urllib.request

def get(path):
    request = urllib.request.Request("https://127.0.0.1:7443" + path, headers={"Accept": "text/html"})
    trust = ssl.create_default_context(cafile="files/ca.pem")
    return urllib.request.urlopen(request, context=trust, timeout=30).read()

deadline = time.monotonic() + 180
while True:
    try:
        get("/readyz")
        break
    except OSError:
        if time.monotonic() > deadline:
            raise
        time.sleep(1)
assert b"/assets/" in get("/"), "the node does not serve the console"
END

mkdir -p check/processes check/environments
echo 'environment: dev' > check/environments/dev.yaml
cat > check/processes/add.yaml <<'END'
molecule: 2
process: add
owner: you@example.com
trigger: {type: manual}
steps:
  - {id: add, type: map, to: {text: '"sum is " & (a + b)'}}
END
molecule apply -f check --environment dev --context files/context.json
molecule execution submit add --input '{"a": 2, "b": 3}' --wait 60s --context files/context.json > result
grep 'sum is 5' result
test "$(stat -c %U /var/lib/molecule/CURRENT)" = molecule

trap - EXIT
kill $node
wait $node
