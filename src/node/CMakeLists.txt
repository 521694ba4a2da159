mk_room(node FLOOR 11 SMALL
  USES base rt api pki store net netlink firewall client quorum apiserver controller scheduler podnetwork runtime volumes kubelet
       proxy networkpolicy dns gateway
       console doctor alerts upgrade mirror instance registry snapshots restic backup compat host history
       kubectl preflight rootless membership credentials
  BY_PATH
    kinds  # the schemas of CustomResourceDefinitions
    manifests/standing.cc  # HelmCharts
    server_manifests.cc)  # mk's own requests and answers
