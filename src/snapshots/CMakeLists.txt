mk_room(snapshots FLOOR 6 USES base rt api pki store net client quorum apiserver instance)
