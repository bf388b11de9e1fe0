# Values for trying Molecule on one machine, such as with kind, minikube or Docker Desktop.
# The cluster survives the loss of a pod, but not of that machine.

voters:
  antiAffinity: soft
  resources:
    requests: {cpu: 100m, memory: 512Mi}

workers:
  resources:
    requests: {cpu: 100m, memory: 256Mi}
