# Differences between mk and the pinned kube-apiserver that are accepted, each with its reason. README.md describes the fields.
# A rule that mk lacks is never accepted here.

all kinds:
  - reason: The descriptions of table columns are wording.
    place: ^\.columnDefinitions\.\d+\.description$
  - reason: mk serves list items from their stored bytes, which name their kind and version. The manual lists this difference.
    place: ^\.items\.\d+\.(kind|apiVersion)$
    upstream: ^null$

# ---------------------------------------------------------------------------------------------------------------------------

core, apps and batch: []

# ---------------------------------------------------------------------------------------------------------------------------

network, storage and policy: []

# ---------------------------------------------------------------------------------------------------------------------------

custom resources: []
