mk_room(node FLOOR 5 USES base rt api pki store net client quorum apiserver controller scheduler kubelet proxy networkpolicy dns gateway console)
