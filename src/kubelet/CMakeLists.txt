mk_room(kubelet FLOOR 6 SMALL USES base rt api pki net client restic volumes history host podnetwork runtime LINK mk_re2
  BY_PATH
    credentials/provider.cc  # credential plugins
    devices/allotment.cc dra/claim_state.cc volumes/csi/folders.cc  # the kubelet's state files
    view/static_manifest.cc)  # the uid of a static pod is a hash of its manifest's tree
